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
}
