package definition

import (
	"strconv"

	"consort/shared/config"
)

// ResourceKind is a resource that a request can set. The form, repeated jobs and comparisons use this table.
type ResourceKind struct {
	Key, Title string

	amount func(Resources) int64
	limits func(Limits) Range[int64]
	isSize bool
}

// ResourceKinds has a row for each of ResourceKeys.
var ResourceKinds = []ResourceKind{
	{"nodes", "Nodes",
		func(r Resources) int64 { return int64(r.Nodes) }, func(l Limits) Range[int64] { return wide(l.Nodes) }, false},
	{"tasks", "Tasks",
		func(r Resources) int64 { return int64(r.Tasks) }, func(l Limits) Range[int64] { return wide(l.Tasks) }, false},
	{"cores", "Cores",
		func(r Resources) int64 { return int64(r.Cores) }, func(l Limits) Range[int64] { return wide(l.Cores) }, false},
	{"gpus", "GPUs",
		func(r Resources) int64 { return int64(r.GPUs) }, func(l Limits) Range[int64] { return wide(l.GPUs) }, false},
	{"memory", "Memory",
		func(r Resources) int64 { return r.MemoryBytes }, func(l Limits) Range[int64] { return wide(l.Memory) }, true},
	{"scratch", "Disk space",
		func(r Resources) int64 { return r.ScratchBytes }, func(l Limits) Range[int64] { return wide(l.Scratch) }, true},
}

func wide[T ~int | ~int64](r Range[T]) Range[int64] {
	return Range[int64]{int64(r.Default), int64(r.Min), int64(r.Max)}
}

// Field returns the name of the field of a request that sets the resource.
func (k ResourceKind) Field() string { return ResourcePrefix + k.Key }

// Text returns the amount that r has, as a value of Field.
func (k ResourceKind) Text(r Resources) string { return k.format(k.amount(r)) }

// Limits returns the default and the limits of the resource, as values of Field.
func (k ResourceKind) Limits(l Limits) (usual, least, most string) {
	r := k.limits(l)
	return k.format(r.Default), k.format(r.Min), k.format(r.Max)
}

// Allowed says for users what they can choose, such as "1 to 8".
func (k ResourceKind) Allowed(l Limits) string {
	_, least, most := k.Limits(l)
	if k.Key == "cores" && l.OpenCores || k.Key == "memory" && l.OpenMemory {
		return least + " or more, as far as a site allows"
	}
	return least + " to " + most
}

// IsFixed reports whether users cannot change the resource.
func (k ResourceKind) IsFixed(l Limits) bool { return k.limits(l).Min >= k.limits(l).Max }

func (k ResourceKind) format(amount int64) string {
	if k.isSize {
		return config.Size(amount).String()
	}
	return strconv.FormatInt(amount, 10)
}
