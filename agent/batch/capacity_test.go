package batch

import (
	"reflect"
	"testing"
	"time"
)

func TestPartition(t *testing.T) {
	c := Capacity{Partitions: []Partition{
		{Name: "main", Nodes: 8, NodeCores: 16, LongestWall: time.Hour},
		{Name: "gpu", Nodes: 2, NodeCores: 64, GPUs: 4},
		{Name: "old", Nodes: 1, Unavailable: "maintenance"},
	}}
	for name, want := range map[string]Partition{
		"":         c.Partitions[0],
		"gpu":      c.Partitions[1],
		"gpu,main": {Name: "gpu,main", Nodes: 2, NodeCores: 16, LongestWall: time.Hour},
		"old,main": {Name: "old,main", Nodes: 8, NodeCores: 16, LongestWall: time.Hour},
		"mian":     {Name: "mian", Unavailable: `the batch system has no partition "mian"`},
		"gpu,mian": {Name: "gpu,mian", Unavailable: `the batch system has no partition "mian"`},
	} {
		if got := c.Partition(name); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, want %+v", name, got, want)
		}
	}
	if p := (Capacity{}).Partition(""); p.Unavailable == "" {
		t.Errorf("before the first answer: %+v", p)
	}
}
