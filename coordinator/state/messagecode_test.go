package state

import (
	"testing"

	"consort/coordinator/command"
	"consort/shared/siteapi"
)

// inBothWordings runs a test with a released message that has no code, and with another message that has the code.
func inBothWordings(t *testing.T, code, released string, test func(t *testing.T, code, message string)) {
	t.Run("released", func(t *testing.T) { test(t, "", released) })
	t.Run("reworded", func(t *testing.T) { test(t, code, "other words") })
}

func TestSoftwareFailureInAnyWording(t *testing.T) {
	const released = "site obs could not provide the software"
	inBothWordings(t, siteapi.FailureSoftware, released, func(t *testing.T, code, message string) {
		w := newSumStore(t, command.LevelFourthRelease)
		w.startWide(1)
		w.ok(&command.FailAttempt{
			Job: jobID(1), Epoch: 1, Site: "obs", Class: "node", Code: code, Message: message,
			Facts: &command.Facts{Usage: &command.Usage{WallSeconds: 3600, CpuSeconds: 3600}},
		})

		diff(t, map[Month]Sum{january: measured(0, 1, 1)}, w.sums())
	})
}

func TestEarlyStopsInAnyWording(t *testing.T) {
	const released = "stopped by the code itself, soon after its start"
	inBothWordings(t, siteapi.FailureEarlyStop, released, func(t *testing.T, code, message string) {
		w := newTestStore(t).setUp()
		w.ok(&command.FeatureLevel{Level: command.LevelFourthRelease})

		w.stopBecause(w.running(1), "a", code, message)
		for _, content := range []string{"b", "c", "d", "e"} {
			w.phase(jobID(1), "QUEUED")
			w.stopBecause(w.lease(1), content, code, message)
		}
		w.phase(jobID(1), "HELD")
	})
}

func TestFailureAboutJobInAnyWording(t *testing.T) {
	for _, c := range []struct {
		code, released string
		classes        []string // with which the failure says nothing about the site
	}{
		{siteapi.FailureInput, "input a: refused", []string{"site-config", "transfer"}},
		{siteapi.FailureInputTooLarge, "input a: too large for this site", []string{"site-config", "site-transient", "transfer"}},
		{siteapi.FailureJobSize, "size of the job: refused", []string{"site-config", "site-transient"}},
		{"", "the disk is full", nil},
	} {
		inBothWordings(t, c.code, c.released, func(t *testing.T, code, message string) {
			var got []string
			for _, class := range []string{"site-config", "site-transient", "transfer", "user"} {
				if a := (&Attempt{Class: class, Code: code, Message: message}); a.IsAboutJob() {
					got = append(got, class)
				}
			}
			diff(t, c.classes, got)
		})
	}
}
