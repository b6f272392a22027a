// SPDX-License-Identifier: Apache-2.0

package module

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/policy"
)

// ErrPermissions begins the error about a module that asks for more than its policy.yaml permits.
var ErrPermissions = errors.New("policy.yaml: spec.permissions")

// CheckPolicy says whether policy.yaml gives what a module declares: the permissions,
// since nothing is readable and nothing is done by default, and the data sets that
// it reads, and only those.
func CheckPolicy(d *abi.Description, p *policy.Policy) error {
	if err := checkPermissions(Needs(d), p); err != nil {
		return err
	}
	return checkDataSets(d.DataSets, p.DataSets)
}

// CheckRights says whether a version may go on under a policy.yaml that is newer than
// its own: with the module that this one pins, if it pins any, and with no
// permission and no data set that it doesn't give. needs and digest are those of the version's module.
func CheckRights(needs []policy.Permission, digest string, own, newer *policy.Policy) error {
	if !newer.Module.Admits(digest) {
		return fmt.Errorf("policy.yaml: spec.module.digest: want %s, got %s", newer.Module.Digest, digest)
	}
	if newer.Mode == policy.Shadow && own.Mode != policy.Shadow {
		return errors.New("policy.yaml: spec.mode: want a version that decides nothing, got one that decides")
	}
	if err := checkPermissions(needs, newer); err != nil {
		return err
	}
	for _, s := range own.DataSets {
		if !newer.Gives(s) {
			return fmt.Errorf("policy.yaml: spec.dataSets: want %q from where the module reads it", s.Name)
		}
	}
	return nil
}

// Needs are the permissions that a module asks for.
func Needs(d *abi.Description) (needs []policy.Permission) {
	for _, i := range abi.Intents() {
		if i.Grant && slices.Contains(d.Intents, i.Kind) {
			needs = append(needs, policy.Permission{Action: i.Kind})
		}
	}
	for _, r := range d.Resources {
		needs = append(needs, policy.Permission{Resource: r.Name})
	}
	return needs
}

func checkPermissions(needs []policy.Permission, p *policy.Policy) error {
	var missing []string
	for _, n := range needs {
		switch {
		case p.Allows(n):
		case n.Action != "":
			missing = append(missing, "{action: "+n.Action+"}")
		default:
			missing = append(missing, "{resource: "+n.Resource+"}")
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: want [%s], which the module asks for", ErrPermissions, strings.Join(missing, ", "))
	}
	return nil
}

func checkDataSets(want []string, got []policy.DataSet) error {
	names := make([]string, len(got))
	for i := range got {
		names[i] = got[i].Name
	}
	for _, n := range want {
		if !slices.Contains(names, n) {
			return fmt.Errorf("policy.yaml: spec.dataSets: want one named %q, which the module reads, got %q", n, names)
		}
	}
	for _, n := range names {
		if !slices.Contains(want, n) {
			return fmt.Errorf("policy.yaml: spec.dataSets: want those that the module reads, %q, got %q", want, n)
		}
	}
	return nil
}
