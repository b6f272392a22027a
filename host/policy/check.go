// SPDX-License-Identifier: Apache-2.0

package policy

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/distribution/reference"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/signature"
)

var (
	digestForm   = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
	resourceForm = regexp.MustCompile(`^([a-z0-9.-]+/)?[a-z0-9]+/[a-z0-9]+$`)
	labelForm    = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)
	moduleForm   = regexp.MustCompile(`^[-._a-zA-Z0-9]{1,253}$`)
)

// check reports what is wrong with a decoded policy and compiles its selectors.
func (p *Policy) check(d *decoder) {
	if p.APIVersion != APIVersion {
		d.failField("apiVersion", "want %s, got %s", APIVersion, quoted(p.APIVersion))
	}
	if p.Kind != Kind {
		d.failField("kind", "want %s, got %s", Kind, quoted(p.Kind))
	}
	p.Metadata.check(d)
	p.Module.check(d)
	inRange(d, "spec.weight", p.Weight)
	inRange(d, "spec.order", p.Order)
	if p.Mode != Enforce && p.Mode != Shadow {
		d.failField("spec.mode", "want Enforce or Shadow, got %s", quoted(string(p.Mode)))
	}
	p.checkFailurePolicies(d)
	p.checkMatch(d)
	p.checkLimits(d)
	p.checkPermissions(d)
	p.checkDataSets(d)
}

// check reports what the API server would refuse of a ConfigMap with this metadata,
// and what would have no effect here.
func (m *Metadata) check(d *decoder) {
	if _, given := d.lines["metadata.name"]; (given || m.Name != "") && len(validation.IsDNS1123Subdomain(m.Name)) > 0 {
		d.failField("metadata.name", "want a DNS subdomain (lower case letters, digits, '-' and '.'), got %s", quoted(m.Name))
	}
	if _, given := d.lines["metadata.namespace"]; given && len(validation.IsDNS1123Label(m.Namespace)) > 0 {
		d.failField("metadata.namespace", "want the name of a namespace, got %s", quoted(m.Namespace))
	}
	keys := func(field string, all map[string]string) {
		for _, key := range slices.Sorted(maps.Keys(all)) {
			switch {
			case len(validation.IsQualifiedName(strings.ToLower(key))) > 0:
				d.failField(join(field, key), "want a key like example.com/team")
			case strings.HasPrefix(key, "berth.dev/"):
				d.failField(join(field, key), "want it on the ConfigMap, where the scheduler reads it")
			}
		}
	}
	keys("metadata.labels", m.Labels)
	keys("metadata.annotations", m.Annotations)
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		if value := m.Labels[key]; len(validation.IsValidLabelValue(value)) > 0 {
			d.failField(join("metadata.labels", key), "want at most 63 letters, digits, '-', '_' and '.', got %s", quoted(value))
		}
	}
}

func (m *Module) check(d *decoder) {
	_, file := d.lines["spec.module.file"]
	if file && !isKey(m.File) {
		d.failField("spec.module.file", "want a key of the ConfigMap or a file next to policy.yaml, got %s", quoted(m.File))
	}
	if _, given := d.lines["spec.module.digest"]; given && !digestForm.MatchString(m.Digest) {
		d.failField("spec.module.digest", "want sha256: and 64 lower case hex digits, got %s", quoted(m.Digest))
	}
	if _, given := d.lines["spec.module.signature"]; given {
		if _, err := signature.Parse(m.Signature); err != nil {
			d.failField("spec.module.signature", "%v", err)
		}
	}
	_, image := d.lines["spec.module.image"]
	if image && !isPinned(m.Image) {
		d.failField("spec.module.image", "want HOST/REPOSITORY@sha256:DIGEST, as berth push and berth pull print it, got %s", quoted(m.Image))
	}
	c := m.ConfigMap
	if file && (image || c != nil) || image && c != nil {
		d.failField("spec.module", "want only one of file, configMap and image")
	}
	if c == nil {
		return
	}
	if _, given := d.lines["spec.module.configMap.parts"]; given {
		inRange(d, "spec.module.configMap.parts", c.Parts)
	}
	if len(validation.IsDNS1123Subdomain(c.Name)) > 0 {
		d.failField("spec.module.configMap.name", "want the name of a ConfigMap, got %s", quoted(c.Name))
	}
	switch _, given := d.lines["spec.module.configMap.key"]; {
	case given && !isKey(c.Key):
		d.failField("spec.module.configMap.key", "want a key of the ConfigMap, got %s", quoted(c.Key))
	case given && c.Parts > 0 && !strings.HasSuffix(c.Key, ".gz"): // whose checksum tells parts that don't belong together
		d.failField("spec.module.configMap.key", "want a name that ends in .gz for a module in parts, got %s", quoted(c.Key))
	}
}

// isPinned says whether the reference of an image has a host and a digest: a tag can move.
func isPinned(image string) bool {
	named, err := reference.ParseNamed(image)
	digested, ok := named.(reference.Digested)
	return err == nil && ok && digestForm.MatchString(digested.Digest().String())
}

// isKey says whether a ConfigMap can have a key.
func isKey(name string) bool { return moduleForm.MatchString(name) && !strings.HasPrefix(name, "..") }

// ranges are what the numbers of a policy may be, also in the schema of the custom
// resource.
var ranges = map[string][2]int64{
	"spec.weight":                   {0, MaxWeight},
	"spec.order":                    {-1_000_000, 1_000_000},
	"spec.module.configMap.parts":   {2, MaxParts},
	"spec.limits.fuel.base":         {1, MaxFuelBase},
	"spec.limits.fuel.perNode":      {0, MaxFuelPerNode},
	"spec.limits.table":             {0, MaxTable},
	"spec.limits.reasons":           {1, MaxReasons},
	"spec.dataSets.intervalSeconds": {MinInterval, MaxInterval},
}

var indexForm = regexp.MustCompile(`\[\d+\]`)

func inRange(d *decoder, field string, got int64) {
	if r := ranges[indexForm.ReplaceAllString(field, "")]; got < r[0] || got > r[1] {
		d.failField(field, "want %d to %d, got %d", r[0], r[1], got)
	}
}

func (p *Policy) checkFailurePolicies(d *decoder) {
	valid := func(field string, f FailurePolicy) {
		if f != Fail && f != Ignore {
			d.failField(field, "want Fail or Ignore, got %s", quoted(string(f)))
		}
	}
	valid("spec.failurePolicy", p.FailurePolicy)
	for _, name := range slices.Sorted(maps.Keys(p.FailurePolicies)) {
		field := join("spec.failurePolicies", name)
		valid(field, p.FailurePolicies[name])
		if name != Load && !slices.Contains(failurePoints, name) {
			d.fail(d.lineOf(field), "spec.failurePolicies", "unknown extension point %s, want one of %s, %s", quoted(name), Load, strings.Join(failurePoints, ", "))
		}
	}
}

func (p *Policy) checkMatch(d *decoder) {
	names := func(field string, list []string, valid func(string) []string, want string) {
		if list != nil && len(list) == 0 {
			d.failField(field, "an empty list matches nothing; leave it out to match all")
		}
		if len(list) > MaxMatched {
			d.failField(field, "want at most %d names, got %d", MaxMatched, len(list))
			return
		}
		seen := make(map[string]struct{}, len(list))
		for i, name := range list {
			_, again := seen[name]
			seen[name] = struct{}{}
			item := fmt.Sprintf("%s[%d]", field, i)
			switch {
			case len(valid(name)) > 0:
				d.failField(item, "want %s, got %s", want, quoted(name))
			case again:
				d.failField(item, "duplicate %s", quoted(name))
			}
		}
	}
	nonEmpty := func(name string) []string {
		if name == "" {
			return []string{"empty"}
		}
		return nil
	}
	names("spec.match.schedulerNames", p.Match.SchedulerNames, nonEmpty, "a schedulerName")
	names("spec.match.namespaces", p.Match.Namespaces, validation.IsDNS1123Label, "the name of a namespace")
	p.selector = selectorOf(d, "spec.match.podSelector", p.Match.PodSelector)
	p.namespaceSelector = selectorOf(d, "spec.match.namespaceSelector", p.Match.NamespaceSelector)
}

// selectorOf compiles a label selector; nil matches all.
func selectorOf(d *decoder, field string, written *metav1.LabelSelector) labels.Selector {
	if written == nil {
		return nil
	}
	selector, err := compileSelector(written)
	if err != nil {
		d.failField(field, "%s", strings.ReplaceAll(err.Error(), "\n", " "))
		return nil
	}
	if selector.Empty() {
		return nil
	}
	return selector
}

const pageBytes = 64 << 10

func (p *Policy) checkLimits(d *decoder) {
	l := p.Limits
	switch {
	case l.Memory < MinMemory || l.Memory > MaxMemory:
		d.failField("spec.limits.memory", "want %s to %s, got %s", MinMemory, MaxMemory, l.Memory)
	case l.Memory%pageBytes != 0:
		d.failField("spec.limits.memory", "want a multiple of %s, got %s", Bytes(pageBytes), l.Memory)
	}
	inRange(d, "spec.limits.fuel.base", l.Fuel.Base)
	inRange(d, "spec.limits.fuel.perNode", l.Fuel.PerNode)
	for _, b := range []struct {
		field            string
		got, least, most Bytes
	}{
		{"log", l.Log, 0, MaxLog}, {"module", l.Module, 0, MaxModule}, {"stack", l.Stack, MinStack, MaxStack},
		{"state", l.State, 0, MaxState}, {"read", l.Read, 0, MaxRead},
	} {
		if b.got < b.least || b.got > b.most {
			d.failField("spec.limits."+b.field, "want %s to %s, got %s", b.least, b.most, b.got)
		}
	}
	inRange(d, "spec.limits.table", l.Table)
	inRange(d, "spec.limits.reasons", l.Reasons)
}

// grantedActions are those that a module needs a permission for.
func grantedActions() (actions []string) {
	for _, i := range abi.Intents() {
		if i.Grant {
			actions = append(actions, i.Kind)
		}
	}
	return actions
}

func (p *Policy) checkPermissions(d *decoder) {
	actions := grantedActions()
	seen := map[Permission]bool{}
	for i, one := range p.Permissions {
		field := fmt.Sprintf("spec.permissions[%d]", i)
		switch {
		case (one.Action == "") == (one.Resource == ""):
			d.failField(field, "want either action or resource")
		case one.Action != "" && !slices.Contains(actions, one.Action):
			d.failField(field, "action: want one of %s, got %s", strings.Join(actions, ", "), quoted(one.Action))
		case one.Resource != "" && !resourceForm.MatchString(one.Resource):
			d.failField(field, "resource: want group/version/resource, or version/resource of the core group, got %s", quoted(one.Resource))
		case seen[one]:
			d.failField(field, "is given twice")
		}
		seen[one] = true
	}
}

// Allows reports whether policy.yaml gives a permission.
func (p *Policy) Allows(one Permission) bool { return slices.Contains(p.Permissions, one) }

// checkDataSets checks the data sets and fills in their defaults.
func (p *Policy) checkDataSets(d *decoder) {
	if len(p.DataSets) > MaxDataSets {
		d.failField("spec.dataSets", "want at most %d, got %d", MaxDataSets, len(p.DataSets))
	}
	seen := map[string]bool{}
	for i := range p.DataSets {
		s, field := &p.DataSets[i], fmt.Sprintf("spec.dataSets[%d]", i)
		if _, given := d.lines[field+".intervalSeconds"]; !given {
			s.IntervalSeconds = DefaultInterval
		}
		inRange(d, field+".intervalSeconds", s.IntervalSeconds)
		switch {
		case s.Name == "" || len(s.Name) > abi.MaxNameBytes:
			d.failField(field+".name", "want a name of at most %d bytes, got %s", abi.MaxNameBytes, quoted(s.Name))
		case seen[s.Name]:
			d.failField(field+".name", "duplicate %s", quoted(s.Name))
		}
		seen[s.Name] = true
		if (s.NodeMetrics == nil) == (s.Prometheus == nil) {
			d.failField(field, "want either nodeMetrics or prometheus")
		}
		if s.Prometheus != nil {
			s.Prometheus.check(d, field+".prometheus")
		}
	}
}

func (p *Prometheus) check(d *decoder, field string) {
	u, err := url.Parse(p.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		d.failField(field+".url", "want http:// or https://, a host and maybe a path, got %s", quoted(p.URL))
	}
	if p.Query == "" || len(p.Query) > MaxQuery {
		d.failField(field+".query", "want 1 to %d bytes, got %d", MaxQuery, len(p.Query))
	}
	if p.Label != "" && !labelForm.MatchString(p.Label) {
		d.failField(field+".label", "want the name of a label in Prometheus, got %s", quoted(p.Label))
	}
	for name, file := range map[string]string{"bearerTokenFile": p.BearerTokenFile, "caFile": p.CAFile} {
		if file != "" && (!moduleForm.MatchString(file) || strings.HasPrefix(file, "..") || file == ".") {
			d.failField(field+"."+name, "want the name of a file in credentialsDir, got %s", quoted(file))
		}
	}
	if p.BearerTokenFile != "" && strings.HasPrefix(p.URL, "http:") {
		d.failField(field+".bearerTokenFile", "want an https URL with a token, got %s", quoted(p.URL))
	}
}
