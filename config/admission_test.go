// SPDX-License-Identifier: Apache-2.0

package config

import (
	"testing"

	"github.com/google/cel-go/cel"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/apiserver/pkg/cel/environment"
	baseversion "k8s.io/component-base/version"
)

// The oldest supported API server is three versions behind, and takes only the CEL of the version before its own.
// An API server that emulates it takes more.
func TestOldestAdmission(t *testing.T) {
	oldest := version.MustParse(baseversion.DefaultKubeBinaryVersion).SubtractMinor(4)
	env, err := environment.MustBaseEnvSet(oldest).NewExpressionsEnv().Extend(
		cel.Variable("object", cel.DynType), cel.Variable("oldObject", cel.DynType), cel.Variable("request", cel.DynType),
		cel.Variable("variables", cel.DynType), cel.Variable("authorizer", cel.DynType))
	if err != nil {
		t.Fatal(err)
	}
	var expressions []string
	for _, object := range decode(t, []string{"limit-pods.yaml", "../examples/gpu-share/manifests/admission.yaml"}) {
		policy, ok := object.(*admissionv1.ValidatingAdmissionPolicy)
		if !ok {
			continue
		}
		for _, c := range policy.Spec.MatchConditions {
			expressions = append(expressions, c.Expression)
		}
		for _, v := range policy.Spec.Variables {
			expressions = append(expressions, v.Expression)
		}
		for _, v := range policy.Spec.Validations {
			if expressions = append(expressions, v.Expression); v.MessageExpression != "" {
				expressions = append(expressions, v.MessageExpression)
			}
		}
	}
	if len(expressions) == 0 {
		t.Fatal("want expressions, got none")
	}
	for _, e := range expressions {
		if _, issues := env.Compile(e); issues.Err() != nil {
			t.Errorf("want the CEL of Kubernetes %s, got %v", oldest, issues.Err())
		}
	}
}
