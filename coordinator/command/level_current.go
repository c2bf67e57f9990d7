//go:build !previous

package command

// KnownLevel is the highest feature level that this program knows.
const KnownLevel = newestLevel
