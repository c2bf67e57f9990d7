package cluster

import (
	"strings"
	"testing"
	"time"

	"consort/coordinator/replica"
	"consort/shared/userapi"
)

func TestClockProblem(t *testing.T) {
	const away = 1000 // a node that does not answer
	for _, c := range []struct {
		minutes []time.Duration // offsets of the other nodes
		isWrong bool
	}{
		{nil, false}, {[]time.Duration{5}, false}, {[]time.Duration{5, 5}, true}, {[]time.Duration{-5, -5}, true},
		{[]time.Duration{5, 0}, false}, {[]time.Duration{5, -5}, false}, {[]time.Duration{away, away}, false},
		{[]time.Duration{5, 5, 0, 0}, false}, {[]time.Duration{5, 5, 5, away}, true},
	} {
		var others []node
		for _, m := range c.minutes {
			others = append(others, node{replica.Member{Voter: true}, contact{offset: m * time.Minute, reachable: m != away}})
		}
		if got := clockProblem(others); (got != "") != c.isWrong {
			t.Errorf("%d: %q", c.minutes, got)
		}
	}
}

func TestMarkDiffering(t *testing.T) {
	for hashes, want := range map[string]string{"a,a,a": "", "a,b,a": "b", "a,,a": "", "a,b,": "ab", "a,b,c": "abc"} {
		var nodes []userapi.NodeHash
		for hash := range strings.SplitSeq(hashes, ",") {
			nodes = append(nodes, userapi.NodeHash{Hash: hash})
		}
		equal, got := markDiffering(nodes), ""
		for _, n := range nodes {
			if n.Differs {
				got += n.Hash
			}
		}
		if got != want || equal != (hashes == "a,a,a") {
			t.Errorf("%s: %q differ, equal: %v", hashes, got, equal)
		}
	}
}

func FuzzParseInvitation(f *testing.F) {
	f.Add((&Invitation{Cluster: "abc", Addresses: []string{"a:1"}, Fingerprint: make([]byte, 32), Secret: "s"}).token())
	f.Fuzz(func(t *testing.T, token string) {
		i, err := ParseInvitation(token)
		if err != nil {
			return
		}
		if again, err := ParseInvitation(i.token()); err != nil || again.token() != i.token() {
			t.Errorf("%+v became %+v, %v", i, again, err)
		}
	})
}
