package siteapi

// NodeKind describes the nodes of one size in a partition.
type NodeKind struct {
	Count       int   `json:"count"`                 // of such nodes
	Cores       int   `json:"cores"`                 // that jobs can use on each
	GPUs        int   `json:"gpus,omitempty"`        // of each
	MemoryBytes int64 `json:"memoryBytes,omitempty"` // that jobs can use on each; 0: not known, or not scheduled
}

// JobLimits is what a partition allows one job, on all its nodes together. 0: no limit.
type JobLimits struct {
	MinNodes    int   `json:"minNodes,omitempty"`    // fewest nodes
	Nodes       int   `json:"nodes,omitempty"`       // most nodes
	Cores       int   `json:"cores,omitempty"`       // most cores
	GPUs        int   `json:"gpus,omitempty"`        // most GPUs
	MemoryBytes int64 `json:"memoryBytes,omitempty"` // most memory

	// CoreMemoryBytes is the most memory for each core. The tasks of a job that needs more get more cores, all equally.
	CoreMemoryBytes int64 `json:"coreMemoryBytes,omitempty"`
}

// memoryOf returns the most bytes that some tasks can get on a node with some cores. 0: there is no such limit.
func (l JobLimits) memoryOf(tasks, cores int) int64 {
	tasks = max(1, tasks)
	return int64(cores/tasks*tasks) * l.CoreMemoryBytes
}

// Lower returns the lower of two limits, of which 0 is none.
func Lower[T ~int | ~int64](a, b T) T {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// MaxKinds is how many kinds of nodes a site reports for one partition.
const MaxKinds = 32

// Demand is what a job needs from the nodes of a site.
type Demand struct {
	Total      Capacity // of all nodes together
	Nodes      int      // at least 1
	NodeTasks  int      // on each node
	NodeCores  int      // on each node
	NodeGPUs   int      // on each node
	NodeMemory int64    // bytes on each node
}

// Demand returns what a job with these resources needs from the nodes of a site.
func (r Resources) Demand() Demand {
	return Demand{r.Total(), max(1, r.Nodes), r.nodeTasks(), r.NodeCores(), r.NodeGPUs(), r.MemoryBytes}
}

// Resource is something of which a site can have too little.
type Resource string

// The resources of a Shortage.
const (
	Cores  Resource = "cores"
	GPUs   Resource = "gpus"
	Memory Resource = "memory" // in bytes
	Nodes  Resource = "nodes"
)

// Shortage is why the nodes of a site can never run a job.
type Shortage struct {
	Of          Resource // empty: there is no shortage
	Need, Limit int64    // Need is less than Limit only if a job must have more nodes
	OnNode      bool     // they are those of one node
	// Among are the nodes for which Limit holds, as words that follow "node" or "nodes". Empty: it holds for all.
	Among string
}

// Shortage returns why a job fits no node or not the partition. Coordinators and agents both decide by it.
func (c *Capabilities) Shortage(d Demand) Shortage {
	total, limits := d.Total, c.Limits
	if total.GPUs > c.GPUs { // unlike the other limits, 0 means none
		return Shortage{Of: GPUs, Need: int64(total.GPUs), Limit: int64(c.GPUs)}
	}
	for _, s := range [...]Shortage{
		{Of: Nodes, Need: int64(d.Nodes), Limit: int64(Lower(limits.Nodes, max(1, c.Nodes)))},
		{Of: Cores, Need: int64(d.NodeCores), Limit: int64(c.NodeCores), OnNode: true},
		{Of: GPUs, Need: int64(d.NodeGPUs), Limit: int64(c.NodeGPUs), OnNode: true},
		{Of: Memory, Need: d.NodeMemory, Limit: c.NodeMemoryBytes, OnNode: true},
		{Of: Memory, Need: d.NodeMemory, Limit: limits.memoryOf(d.NodeTasks, c.NodeCores), OnNode: true,
			Among: "for this number of tasks"},
		{Of: Cores, Need: int64(total.Cores), Limit: int64(limits.Cores)},
		{Of: GPUs, Need: int64(total.GPUs), Limit: int64(limits.GPUs)},
		{Of: Memory, Need: total.MemoryBytes, Limit: limits.MemoryBytes},
	} {
		if s.Limit > 0 && s.Need > s.Limit {
			return s
		}
	}
	if d.Nodes < limits.MinNodes {
		return Shortage{Of: Nodes, Need: int64(d.Nodes), Limit: int64(limits.MinNodes)}
	}
	return shortageOfKinds(c.Kinds[:min(len(c.Kinds), MaxKinds)], limits, d)
}

// shortageOfKinds finds a job for which one node has enough GPUs and another one enough memory, but none has both.
func shortageOfKinds(kinds []NodeKind, limits JobLimits, d Demand) Shortage {
	var cores, memory, nodes int64 // the most, among the nodes that have the GPUs, also the cores, also the memory
	for _, k := range kinds {
		if k.GPUs < d.NodeGPUs {
			continue
		}
		if cores = max(cores, int64(k.Cores)); k.Cores < d.NodeCores {
			continue
		}
		k.MemoryBytes = Lower(k.MemoryBytes, limits.memoryOf(d.NodeTasks, k.Cores))
		if memory = max(memory, k.MemoryBytes); k.MemoryBytes == 0 || k.MemoryBytes >= d.NodeMemory {
			nodes += int64(k.Count)
		}
	}

	switch {
	case len(kinds) == 0 || nodes >= int64(d.Nodes):
		return Shortage{}
	case nodes > 0:
		return Shortage{Of: Nodes, Need: int64(d.Nodes), Limit: nodes, Among: "of this size"}
	case memory == 0:
		return Shortage{Of: Cores, Need: int64(d.NodeCores), Limit: cores, OnNode: true, Among: "with enough GPUs"}
	case d.NodeGPUs > 0:
		return Shortage{Of: Memory, Need: d.NodeMemory, Limit: memory, OnNode: true, Among: "with enough GPUs and cores"}
	}
	return Shortage{Of: Memory, Need: d.NodeMemory, Limit: memory, OnNode: true, Among: "with enough cores"}
}
