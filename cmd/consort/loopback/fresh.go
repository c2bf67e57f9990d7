//go:build linux

package loopback

import "golang.org/x/sync/singleflight"

// freshReads lets connections that arrive together share a search whose cost grows with their number. The zero value is
// ready to use.
type freshReads[T any] struct{ group singleflight.Group }

// get returns the result of a read with this key that began after the call. An earlier read could miss a connection
// that a forwarder has just accepted.
func (f *freshReads[T]) get(key string, read func() T) T {
	hasRead := false
	run := func() (any, error) {
		hasRead = true
		return read(), nil
	}

	result, _, _ := f.group.Do(key, run)
	if !hasRead {
		result, _, _ = f.group.Do(key, run)
	}
	return result.(T)
}
