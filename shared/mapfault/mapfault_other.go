//go:build !linux || !(amd64 || arm64)

package mapfault

// EndWith does nothing on a platform for which no coordinator is released.
func EndWith(string) {}

// Suspend does nothing on such a platform.
func Suspend() (resume func()) { return func() {} }
