package batch

import (
	"cmp"
	"slices"

	"consort/shared/siteapi"
)

// CountNode adds a node to Kinds, which stay sorted by size.
func (p *Partition) CountNode(cores, gpus int, memoryBytes int64) {
	kind := siteapi.NodeKind{Cores: cores, GPUs: gpus, MemoryBytes: memoryBytes}
	i, found := slices.BinarySearchFunc(p.Kinds, kind, func(a, b siteapi.NodeKind) int {
		return cmp.Or(cmp.Compare(a.Cores, b.Cores), cmp.Compare(a.GPUs, b.GPUs), cmp.Compare(a.MemoryBytes, b.MemoryBytes))
	})
	if !found {
		p.Kinds = slices.Insert(p.Kinds, i, kind)
	}
	p.Kinds[i].Count++
}

// AddNode adds a node that is in operation to the sums, to the largest sizes and to Kinds.
func (p *Partition) AddNode(node siteapi.NodeKind) {
	p.Nodes++
	p.Cores, p.NodeCores = p.Cores+node.Cores, max(p.NodeCores, node.Cores)
	p.GPUs, p.NodeGPUs = p.GPUs+node.GPUs, max(p.NodeGPUs, node.GPUs)
	p.MemoryBytes, p.NodeMemory = p.MemoryBytes+node.MemoryBytes, max(p.NodeMemory, node.MemoryBytes)
	p.CountNode(node.Cores, node.GPUs, node.MemoryBytes)
}
