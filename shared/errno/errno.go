// Package errno recognises errors of the operating system. Windows has its own numbers for them, which errors.Is does
// not match with constants such as syscall.ECONNREFUSED.
package errno

import (
	"errors"
	"slices"
)

// IsRefused reports whether nothing listens at an address.
func IsRefused(err error) bool { return isOneOf(err, refused) }

// IsReset reports whether the other side has broken a connection.
func IsReset(err error) bool { return isOneOf(err, reset) }

// IsDiskFull reports whether a disk has no space left.
func IsDiskFull(err error) bool { return isOneOf(err, diskFull) }

// IsInUse reports whether the cause can be that another program has a file open. That only happens on Windows.
func IsInUse(err error) bool { return isOneOf(err, inUse) }

func isOneOf(err error, targets []error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
