package local

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"consort/coordinator/replica"
)

// rank returns nodes in the order in which they should have a file (rendezvous hashing). If a node joins or leaves, the
// order of the others stays, so that only its own share of the files moves. All versions must compute the same order.
func rank(sum string, nodes []replica.Member) []replica.Member {
	return slices.SortedFunc(slices.Values(nodes), func(a, b replica.Member) int {
		x, y := sha256.Sum256([]byte(sum+a.ID)), sha256.Sum256([]byte(sum+b.ID))
		return bytes.Compare(x[:], y[:])
	})
}

func (s *Store) voters() []replica.Member {
	return slices.DeleteFunc(s.cfg.Replica.Members(), func(m replica.Member) bool { return !m.Voter })
}

// owners returns the nodes that should have a file.
func (s *Store) owners(sum string, voters []replica.Member) []replica.Member {
	if len(voters) <= s.cfg.Copies || s.cfg.Records.Everywhere(sum) {
		return voters
	}
	return rank(sum, voters)[:s.cfg.Copies]
}

func (s *Store) owns(sum string, voters []replica.Member) bool {
	return slices.ContainsFunc(s.owners(sum, voters), func(m replica.Member) bool { return m.ID == s.cfg.Node })
}

// order returns nodes in the order in which to ask them for a file: by rank, but preferred ones first and slow ones last.
func (s *Store) order(sum string, nodes []replica.Member, preferred ...string) []replica.Member {
	var first, middle, last []replica.Member
	for _, m := range rank(sum, nodes) {
		switch {
		case slices.Contains(preferred, m.ID):
			first = append(first, m)
		case s.silence.isSlow(m.ID):
			last = append(last, m)
		default:
			middle = append(middle, m)
		}
	}
	return slices.Concat(first, middle, last)
}

const (
	silentFor = 5 * time.Second // reads do not ask a node that let the time pass; one poll can need many files
	slowFor   = time.Minute     // it is asked last
)

// silence remembers the nodes that let this one wait.
type silence struct{ silent, slow sync.Map } // time.Time by node

func (s *silence) markSlow(node string)      { s.slow.Store(node, time.Now()) }
func (s *silence) markSilent(node string)    { s.markSlow(node); s.silent.Store(node, time.Now()) }
func (s *silence) isSlow(node string) bool   { return markedWithin(&s.slow, node, slowFor) }
func (s *silence) isSilent(node string) bool { return markedWithin(&s.silent, node, silentFor) }

func markedWithin(marks *sync.Map, node string, d time.Duration) bool {
	at, ok := marks.Load(node)
	return ok && time.Since(at.(time.Time)) < d
}
