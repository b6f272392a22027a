// SPDX-License-Identifier: Apache-2.0

package deviceselector

import (
	"fmt"

	"github.com/google/cel-go/common/types/ref"
	resourceapi "k8s.io/api/resource/v1"
	apiservercel "k8s.io/apiserver/pkg/cel"
	dracel "k8s.io/dynamic-resource-allocation/cel"
)

// partsOf takes apart what DeviceMatches makes of a device, which is all that a program gets. Both maps are by domain.
func partsOf(variables any) (fields, attributes, capacity map[string]any) {
	fields = variables.(map[string]any)["device"].(map[string]any)
	domains := func(field string) map[string]any { return fields[field].(ref.Val).Value().(map[string]any) }
	return fields, domains("attributes"), domains("capacity")
}

// encodeDevice gives equal devices equal bytes. Masked values are zero. The driver takes the place of the name,
// which no selector can read. TestSameAnswers fails if a selector can read more.
func encodeDevice(variables any, masked func(id string) bool) ([]byte, error) {
	fields, attributes, capacity := partsOf(variables)
	d := resourceapi.Device{
		Name: fields["driver"].(string), AllowMultipleAllocations: new(fields["allowMultipleAllocations"].(bool)),
		Attributes: map[resourceapi.QualifiedName]resourceapi.DeviceAttribute{}, Capacity: map[resourceapi.QualifiedName]resourceapi.DeviceCapacity{},
	}
	for domain, values := range attributes {
		for id, value := range values.(map[string]any) {
			if masked(id) {
				value = false
			}
			a, err := attributeOf(value)
			if err != nil {
				return nil, err
			}
			d.Attributes[resourceapi.QualifiedName(domain+"/"+id)] = a
		}
	}
	for domain, values := range capacity {
		for id, value := range values.(map[string]apiservercel.Quantity) {
			var c resourceapi.DeviceCapacity
			if !masked(id) {
				c.Value = *value.Quantity
			}
			d.Capacity[resourceapi.QualifiedName(domain+"/"+id)] = c
		}
	}
	return d.Marshal()
}

func attributeOf(value any) (a resourceapi.DeviceAttribute, err error) {
	switch v := value.(type) {
	case int64:
		a.IntValue = &v
	case bool:
		a.BoolValue = &v
	case string:
		a.StringValue = &v
	case apiservercel.Semver:
		a.VersionValue = new(v.Version.String())
	case []int64:
		a.IntValues = v
	case []bool:
		a.BoolValues = v
	case []string:
		a.StringValues = v
	case []apiservercel.Semver:
		for _, each := range v {
			a.VersionValues = append(a.VersionValues, each.Version.String())
		}
	default:
		err = fmt.Errorf("attribute: want a type of Kubernetes 1.37, got %T", value)
	}
	return a, err
}

func decodeDevice(encoded []byte) (dracel.Device, error) {
	var d resourceapi.Device
	err := d.Unmarshal(encoded)
	return dracel.Device{Driver: d.Name, AllowMultipleAllocations: d.AllowMultipleAllocations, Attributes: d.Attributes, Capacity: d.Capacity}, err
}
