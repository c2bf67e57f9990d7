package definition

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/value"
)

// Range is a default, with the limits within which the user can change it. If Min equals Max, the value is fixed.
type Range[T ~int | ~int64] struct {
	Default T `json:"default"`
	Min     T `json:"min"`
	Max     T `json:"max"`
}

// DefaultSize is the memory and the scratch space, in bytes, of a definition that does not name them.
const DefaultSize = int64(config.GiB)

// Limits are the resources that jobs of a definition can request. Cores and GPUs are per task, memory and scratch per
// node.
type Limits struct {
	Nodes   Range[int]         `json:"nodes"`
	Tasks   Range[int]         `json:"tasks"`
	Cores   Range[int]         `json:"cores"`
	GPUs    Range[int]         `json:"gpus"`
	Memory  Range[config.Size] `json:"memory"`
	Scratch Range[config.Size] `json:"scratch"`
	Network bool               `json:"network"`
	// NoNetwork is set only by an explicit "network = false"; see Definition.CutsNetwork.
	NoNetwork bool `json:"no_network,omitempty"`
	// OpenCores and OpenMemory are set if the author has set no maximum, so that the policy of a site is the limit.
	OpenCores  bool `json:"open_cores,omitempty"`
	OpenMemory bool `json:"open_memory,omitempty"`
}

// ForbidsNetwork reports whether the code runs only without a network. Codes of format 1 keep it, because they were
// published when the key had no effect.
func (d *Definition) ForbidsNetwork() bool { return d.Format >= 2 && d.Limits.NoNetwork }

// CutsNetwork reports whether sites start the code without a network, where they can.
func (d *Definition) CutsNetwork() bool { return d.ForbidsNetwork() || d.WantsIsolation() }

// Resources are the resources that one job requests. Cores and GPUs are per task, memory and scratch per node.
type Resources struct {
	Nodes        int   `json:"nodes"`
	Tasks        int   `json:"tasks"` // on all nodes together, at least one on each
	Cores        int   `json:"cores"`
	GPUs         int   `json:"gpus"`
	MemoryBytes  int64 `json:"memory_bytes"`
	ScratchBytes int64 `json:"scratch_bytes"`
	Network      bool  `json:"network"`
}

// ResourcePrefix is the prefix of POST fields that set resources, in upper or lower case.
const ResourcePrefix = "resource_"

// ResourceKeys are the keys after ResourcePrefix and in the placeholder {resource.KEY}.
var ResourceKeys = []string{"nodes", "tasks", "cores", "gpus", "memory", "scratch"}

// Resources returns the resources of a job: the defaults, and the values of given fields with ResourcePrefix. It
// ignores other fields. A job on several nodes gets at least one task for each.
func (d *Definition) Resources(given map[string][]string) (Resources, []Problem) {
	l := d.Limits
	r := Resources{
		Nodes: l.Nodes.Default, Tasks: l.Tasks.Default, Cores: l.Cores.Default, GPUs: l.GPUs.Default,
		MemoryBytes: int64(l.Memory.Default), ScratchBytes: int64(l.Scratch.Default), Network: l.Network,
	}

	var problems []Problem
	seen := map[string]bool{}
	for _, name := range sortedKeys(given) {
		key, ok := strings.CutPrefix(strings.ToLower(name), ResourcePrefix)
		if !ok {
			continue
		}
		for _, value := range given[name][:min(len(given[name]), 2)] {
			problem := "must be given only once"
			if !seen[key] {
				problem = r.set(l, key, value)
			}
			seen[key] = true
			if problem != "" {
				problems = append(problems, Problem{Name: ResourcePrefix + key, Value: clip(value), Why: problem})
			}
		}
	}

	r.Tasks = max(r.Tasks, r.Nodes)
	return r, problems
}

// set sets one resource. It returns a problem if the value is not allowed.
func (r *Resources) set(l Limits, key, value string) (problem string) {
	switch key {
	case "nodes":
		return setCount(&r.Nodes, l.Nodes, value)
	case "tasks":
		return setCount(&r.Tasks, l.Tasks, value)
	case "cores":
		return setCount(&r.Cores, l.Cores, value)
	case "gpus":
		return setCount(&r.GPUs, l.GPUs, value)
	case "memory":
		return setSize(&r.MemoryBytes, l.Memory, value)
	case "scratch":
		return setSize(&r.ScratchBytes, l.Scratch, value)
	}
	return "unknown resource; supported: " + strings.Join(ResourceKeys, ", ")
}

func setCount(into *int, limits Range[int], text string) (problem string) {
	whole, err := value.ParseWhole(text, 32)
	if err != nil {
		return err.Error()
	}
	n := int(whole)
	if n < limits.Min || n > limits.Max {
		return fmt.Sprintf("must be from %d to %d", limits.Min, limits.Max)
	}
	*into = n
	return ""
}

func setSize(into *int64, limits Range[config.Size], text string) (problem string) {
	n, err := config.ParseSize(text)
	if err != nil {
		return `must be a size, such as "2 GiB"`
	}
	if n < limits.Min || n > limits.Max {
		return fmt.Sprintf("must be from %s to %s", limits.Min, limits.Max)
	}
	*into = int64(n)
	return ""
}

// text returns the value of {resource.KEY}. Memory and scratch are in MiB.
func (r Resources) text(key string) string {
	switch key {
	case "nodes":
		return strconv.Itoa(r.Nodes)
	case "tasks":
		return strconv.Itoa(r.Tasks)
	case "cores":
		return strconv.Itoa(r.Cores)
	case "gpus":
		return strconv.Itoa(r.GPUs)
	case "memory":
		return strconv.FormatInt(r.MemoryBytes>>20, 10)
	}
	return strconv.FormatInt(r.ScratchBytes>>20, 10)
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
