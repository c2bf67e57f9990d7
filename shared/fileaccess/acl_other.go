//go:build !linux && !windows

package fileaccess

// copyACL copies nothing. On macOS, the mode means the same with and without an ACL.
func copyACL(_, _ string, _ bool) bool { return true }
