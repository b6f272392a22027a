// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"embed"
	"sync"
	"testing"

	"github.com/berth-scheduler/berth/host/hosttest"
)

//go:embed wat/*.wasm
var handmade embed.FS

// handmadeGuest is the module of wat/NAME.wat.
func handmadeGuest(t testing.TB, name string) []byte {
	t.Helper()
	b, err := handmade.ReadFile("wat/" + name + ".wasm")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Guests in Go, by the name under which tests ask for them. What describe says
// is fixed when a module is linked.
const (
	chameleon     = "chameleon"      // not pure, scores as they are
	chameleonMax  = "chameleon-max"  // not pure, scaled by the highest score
	chameleonPure = "chameleon-pure" // pure, scores as they are
	// chameleonBlind reads no section of nodes: changes of theirs can't help it.
	chameleonBlind = "chameleon-blind"
	stateful       = "stateful"
	racks          = "racks"
	nodesets       = "nodesets"
	placer         = "placer"
	preemptor      = "preemptor"
	binder         = "binder"
	queueing       = "queueing"
	signer         = "signer"
	database       = "database"
	yields         = "yields"
	crossNode      = "cross-node"     // examples/cross-node-preemption
	fairShare      = "fair-share"     // examples/fair-share
	gangs          = "gang"           // examples/gang
	gpuShare       = "gpu-share"      // examples/gpu-share
	quotas         = "quota"          // examples/quota
	strictBudgets  = "strict-budgets" // examples/strict-budgets
	toleration     = "toleration"     // examples/preemption-toleration
	witness        = "witness"
	witnessCustom  = "witness-custom" // normalizes its scores itself
	brittle        = "brittle"
	brittlePure    = "brittle-pure"
	hoarder        = "hoarder"
	nosy           = "nosy"
	census         = "census"
	keeper         = "keeper"
	stamper        = "stamper" // the soak's
)

var builds = map[string]func() ([]byte, error){
	chameleon:      buildOnce("chameleon", ""),
	chameleonMax:   buildOnce("chameleon", "-X main.normalize=max"),
	chameleonPure:  buildOnce("chameleon", "-X main.pure=yes"),
	chameleonBlind: buildOnce("chameleon", "-X main.blind=yes"),
	stateful:       buildOnce("stateful", ""),
	racks:          buildOnce("racks", ""),
	nodesets:       buildOnce("nodesets", ""),
	placer:         buildOnce("placer", ""),
	preemptor:      buildOnce("preemptor", ""),
	binder:         buildOnce("binder", ""),
	queueing:       buildOnce("queueing", ""),
	signer:         buildOnce("signer", ""),
	database:       buildOnce("database", ""),
	yields:         buildOnce("yields", ""),
	crossNode:      buildPackage("examples/cross-node-preemption", ""),
	fairShare:      buildPackage("examples/fair-share", ""),
	gangs:          buildPackage("examples/gang", ""),
	gpuShare:       buildPackage("examples/gpu-share", ""),
	quotas:         buildPackage("examples/quota", ""),
	strictBudgets:  buildPackage("examples/strict-budgets", ""),
	toleration:     buildPackage("examples/preemption-toleration", ""),
	witness:        buildOnce("witness", ""),
	witnessCustom:  buildOnce("witness", "-X main.normalize=custom"),
	brittle:        buildOnce("brittle", ""),
	brittlePure:    buildOnce("brittle", "-X main.pure=yes"),
	hoarder:        buildOnce("hoarder", ""),
	nosy:           buildOnce("nosy", ""),
	census:         buildOnce("census", ""),
	keeper:         buildOnce("keeper", ""),
	stamper:        buildPackage("test/soak/guests/stamper", ""),
}

// goGuest builds a guest, once a process.
func goGuest(t testing.TB, name string) []byte {
	t.Helper()
	b, err := builds[name]()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func buildOnce(folder, flags string) func() ([]byte, error) {
	return buildPackage("test/conformance/guests/"+folder, flags)
}

// buildPackage is buildOnce for any folder of the repository.
func buildPackage(folder, flags string) func() ([]byte, error) {
	return sync.OnceValues(func() ([]byte, error) {
		return hosttest.BuildGuest("github.com/berth-scheduler/berth/"+folder, flags)
	})
}
