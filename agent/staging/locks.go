package staging

import (
	"context"
	"sync"
)

// keyLocks lets one caller at a time work on a file. Each caller works with its own context. If it is cancelled, the
// next one continues the work. The zero value is ready.
type keyLocks struct {
	mu    sync.Mutex
	locks map[string]*keyLock
}

// keyLock exists while a caller holds it or waits for it.
type keyLock struct {
	held  chan struct{}
	users int
	last  *outcome // of the last download, for the callers that have waited
}

// lock waits for the lock of a key.
func (k *keyLocks) lock(ctx context.Context, key string) (l *keyLock, unlock func(), err error) {
	l = k.addUsers(key, 1)
	select {
	case l.held <- struct{}{}:
		return l, func() {
			<-l.held
			k.addUsers(key, -1)
		}, nil
	case <-ctx.Done():
		k.addUsers(key, -1)
		return nil, nil, ctx.Err()
	}
}

func (k *keyLocks) addUsers(key string, n int) *keyLock {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.locks == nil {
		k.locks = map[string]*keyLock{}
	}
	l := k.locks[key]
	if l == nil {
		l = &keyLock{held: make(chan struct{}, 1)}
		k.locks[key] = l
	}
	if l.users += n; l.users == 0 {
		delete(k.locks, key)
	}
	return l
}

// ifUnused calls do if the lock of a key has no user. It gets none during the call.
func (k *keyLocks) ifUnused(key string, do func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.locks[key] == nil {
		do()
	}
}
