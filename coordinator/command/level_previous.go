//go:build previous

package command

// KnownLevel is one level less in a program for tests of upgrades.
const KnownLevel = newestLevel - 1
