// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// Limits of match. It is compared with pods under the queue's lock, and no fuel pays for that.
const (
	MaxRequirements = 64   // of a selector
	MaxMatched      = 1000 // names of a list, and values of a selector in all
)

// CheckSelector says why a selector of pods or namespaces is too long.
func CheckSelector(selector labels.Selector) error {
	requirements, _ := selector.Requirements()
	if len(requirements) > MaxRequirements {
		return fmt.Errorf("want at most %d requirements, got %d", MaxRequirements, len(requirements))
	}
	values := 0
	for _, r := range requirements {
		values += len(r.ValuesUnsorted())
	}
	if values > MaxMatched {
		return fmt.Errorf("want at most %d values, got %d", MaxMatched, values)
	}
	return nil
}

// ParseSelector is labels.Parse, but stops at the first invalid value of a list. The library reports all, in a time
// that is the square of their number.
func ParseSelector(text string) (labels.Selector, error) {
	for _, rest := range strings.Split(text, "(")[1:] {
		list, _, _ := strings.Cut(rest, ")")
		for value := range strings.SplitSeq(list, ",") {
			if err := checkValue(strings.Trim(value, " \t\r\n")); err != nil {
				return nil, err
			}
		}
	}
	return labels.Parse(text)
}

// compileSelector stops at the first invalid value, as ParseSelector does, and checks the selector's length.
func compileSelector(written *metav1.LabelSelector) (labels.Selector, error) {
	for _, r := range written.MatchExpressions {
		for _, value := range r.Values {
			if err := checkValue(value); err != nil {
				return nil, err
			}
		}
	}
	selector, err := metav1.LabelSelectorAsSelector(written)
	if err != nil {
		return nil, err
	}
	return selector, CheckSelector(selector)
}

func checkValue(value string) error {
	if len(content.IsLabelValue(value)) > 0 {
		return fmt.Errorf("want a valid label value, got %.80q", value)
	}
	return nil
}
