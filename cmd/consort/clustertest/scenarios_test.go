package clustertest

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"consort/shared/testenv"
)

// setup is a deployment with a number of nodes.
type setup struct {
	name   string
	deploy func(t *testing.T, size int) deployment
	size   int
	short  string // regular expression: the faults without -soak; empty: the setup is only for -soak
}

var setups = []setup{
	{"process3", newInProcess, 3, "kill of one|membership|partition|snapshot|lost disk"},
	{"process5", newInProcess, 5, ""},
	{"programs3", newPrograms, 3, "power cut (of all$|in a commit)"},
	{"programs5", newPrograms, 5, ""},
}

func (s setup) newLoad(t *testing.T) *load {
	return newLoad(newCluster(t, s.deploy(t, s.size), s.size))
}

// TestHistories causes a few faults at the leader. With -soak, it causes each kind of fault, in a random order and at
// random nodes, and begins new rounds until the time is over.
func TestHistories(t *testing.T) {
	total := newSummary()
	end := time.Now().Add(*duration)
	for round := *seed; !t.Failed(); round++ {
		for _, s := range setups {
			if (testenv.SoakTier() || s.short != "") && (round == *seed || time.Now().Before(end)) {
				t.Run(s.name, func(t *testing.T) { s.runFaults(t, round, total) })
			}
		}
		if time.Now().After(end) {
			break
		}
	}
	t.Log(total)
}

func (s setup) runFaults(t *testing.T, seed uint64, total *summary) {
	l := s.newLoad(t)
	l.begin(3 * s.size)
	l.beginChains()

	_, hasPrograms := l.deployment.(*programs)
	chosen := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return f.onlyPrograms && !hasPrograms || !regexp.MustCompile(*only).MatchString(f.name) ||
			!testenv.SoakTier() && !regexp.MustCompile(s.short).MatchString(f.name)
	})
	random := rand.New(rand.NewPCG(seed, uint64(s.size)))
	if testenv.SoakTier() {
		t.Logf("seed %d", seed)
		random.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	}

	for _, f := range chosen {
		node := l.leader()
		if testenv.SoakTier() && random.IntN(3) == 0 {
			node = l.others(node)[random.IntN(s.size-1)]
		}
		total.addFault(f, l.suffer(f, node))
	}
	l.finish(l.checkChains)
	total.addRun(l)
}

// TestLeaderChanges kills the leader 20 times while 16 users work, and transfers the lead as often.
func TestLeaderChanges(t *testing.T) {
	testenv.Soak(t)
	l := newLoad(newCluster(t, newPrograms(t, 3), 3))
	l.begin(16)
	const times = 20

	total := newSummary()
	kill, transfer := fault{name: "kill of the leader", cause: killOne}, fault{name: "transfer", cause: transferAway}
	disk := l.watchDisk()
	for range times {
		total.addFault(transfer, l.sufferWithoutStall(transfer, disk))
	}
	for range times {
		total.addFault(kill, l.suffer(kill, l.leader()))
	}
	l.finish()
	total.addRun(l)
	t.Log(total)

	limit := func(what string, got, limit time.Duration) {
		if got > limit {
			t.Errorf("the %s is %v; the limit is %v", what, got, limit)
		}
	}
	limit("median outage after a kill", median(total.outages[kill.name]), 1500*time.Millisecond)
	limit("longest outage after a kill", slices.Max(total.outages[kill.name]), 5*time.Second)
	limit("longest outage in a transfer", slices.Max(total.outages[transfer.name]), 200*time.Millisecond)
}
