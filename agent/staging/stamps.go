package staging

import (
	"maps"
	"strings"
	"sync"
	"time"

	"consort/shared/filestamp"
)

// knownStamp is the latest stamp of a cached file.
type knownStamp struct {
	filestamp.Stamp
	firstSeen  time.Time
	lastUsed   time.Time
	isOwn      bool // nobody but this process has ever changed the file
	isVerified bool // the file had the right content under this stamp
}

// stamps is only in memory, because a power cut can damage a file without changing its stamp. The zero value is ready.
type stamps struct {
	mu    sync.Mutex
	bySHA map[string]*knownStamp
}

// see records a use of a file.
func (s *stamps) see(sha string, stamp filestamp.Stamp) knownStamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bySHA == nil {
		s.bySHA = map[string]*knownStamp{}
	}

	known := s.bySHA[sha]
	if known == nil || known.Stamp != stamp {
		known = &knownStamp{Stamp: stamp, firstSeen: time.Now()}
		s.bySHA[strings.Clone(sha)] = known // sha can be a part of a long list
	}
	known.lastUsed = time.Now()
	return *known
}

func (s *stamps) setVerified(sha string, stamp filestamp.Stamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.bySHA[sha]; known != nil && known.Stamp == stamp {
		known.isVerified = true
	}
}

// setOwn records the stamp that the agent has just given to a file.
func (s *stamps) setOwn(sha string, stamp filestamp.Stamp) {
	s.see(sha, stamp)
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.bySHA[sha]; known != nil && known.Stamp == stamp {
		known.isOwn = true
	}
}

// lastUse is more exact than the modification time; see redateAfter.
func (s *stamps) lastUse(f listedFile) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.bySHA[f.Name()]; known != nil && known.Modified == f.ModTime().UnixNano() {
		return known.lastUsed
	}
	return f.ModTime()
}

// retain forgets all other files.
func (s *stamps) retain(files []listedFile) {
	exists := make(map[string]bool, len(files))
	for _, f := range files {
		exists[f.Name()] = true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.bySHA, func(sha string, _ *knownStamp) bool { return !exists[sha] })
}
