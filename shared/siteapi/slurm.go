package siteapi

import "time"

// ForSlurm is in the lease of a job script that the agent hands to its owner's Slurm at once, without a slot.
type ForSlurm struct {
	// Round is set for a task of an array: since when its sweep has had work. The row's name is the task's number.
	Round time.Time `json:"round,omitzero"`
	// After has what Slurm must wait for: all of these lists, and of each list any element. If the agent cannot have
	// Slurm wait, or if Slurm would wait for ever, the agent returns the lease.
	After [][]Dependency `json:"after,omitempty"`
}

// IsTask reports whether the job is a task of a Slurm array. f may be nil.
func (f *ForSlurm) IsTask() bool { return f != nil && !f.Round.IsZero() }

// Dependency names a job or a sweep that the site's Slurm has accepted.
type Dependency struct {
	Kind   string `json:"kind"` // as in --dependency of sbatch
	Source string `json:"source"`
}

// ArrayOrder is what the coordinators want of the Slurm arrays of a sweep.
type ArrayOrder struct {
	// IsWhole means that the poll has listed all tasks that wait, so that the agent can submit the array.
	IsWhole  bool `json:"whole,omitempty"`
	Paused   bool `json:"paused,omitempty"`
	Parallel int  `json:"parallel,omitempty"` // 0: no limit
}
