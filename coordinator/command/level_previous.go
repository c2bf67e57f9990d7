//go:build previous

package command

// KnownLevel is the level of the last release in a program for tests of upgrades.
const KnownLevel = lastReleasedLevel
