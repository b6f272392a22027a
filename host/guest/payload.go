// SPDX-License-Identifier: Apache-2.0

package guest

import (
	"fmt"

	"github.com/berth-scheduler/berth/abi"
	"github.com/berth-scheduler/berth/host/fuel"
)

// Intent is something that a guest asks the host to do, checked against the
// table: its kind is one that the point may ask for, its keys are of their
// types.
type Intent struct {
	Kind  string
	Value abi.Value
}

var replies = abi.NewReplies()

// reply checks a payload: a map with the keys of its point and phase, intents
// apart.
func (out *Result) reply(c *Call) error {
	var root abi.Value
	if len(out.Payload) > 0 {
		var err error
		if root, err = abi.OpenValue(out.Payload); err != nil {
			return err
		}
		if root.Kind() != abi.Map {
			return fmt.Errorf("want a map, got %s", root.Kind())
		}
	} else if !replies.Speaks(c.Point) {
		return nil
	}
	if err := replies.Check(c.Point, c.Phase, out.Code, out.Next, root); err != nil {
		return err
	}
	out.Reply = root
	list, _ := root.Get(abi.IntentsKey)
	for i := range list.Len() {
		v := list.At(i)
		kind, _ := v.Get("kind")
		out.Intents = append(out.Intents, Intent{kind.Text(), v})
	}
	return nil
}

// price is the fuel for what the host does with a checked payload.
func (out *Result) price() int64 {
	length := func(v abi.Value, key string) int64 {
		list, _ := v.Get(key)
		return int64(list.Len())
	}
	text := func(v abi.Value, key string) int64 {
		s, _ := v.Get(key)
		return int64(len(s.Text())) * fuel.Clean
	}
	units := int64(len(out.Intents)) * fuel.Intent
	for _, in := range out.Intents {
		switch in.Kind {
		case abi.IntentPatch, abi.IntentBind:
			units += (length(in.Value, "labels") + length(in.Value, "annotations")) * fuel.Change
		case abi.IntentActivate:
			units += length(in.Value, "pods") * fuel.Wake
		case abi.IntentEvent:
			units += text(in.Value, "message")
		case abi.IntentReject:
			units += text(in.Value, "reason")
		case abi.IntentEvict, abi.IntentReclaim:
			units += length(in.Value, "pods") * fuel.Victim
		}
	}
	questions, _ := out.Reply.Get("dry_run")
	for i := range questions.Len() {
		units += max(length(questions.At(i), "remove"), 1) * fuel.Victim // a pod group's are pods themselves
	}
	return units
}
