package slurm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/batch"
)

// line returns what squeue prints about a job.
func line(id, name, state, reason, priority, dependency string) string {
	return recordMark + strings.Join([]string{id, name, state, reason, "n/a", "N/A", "0:00"}, fieldMark) +
		recordMark + strings.Join([]string{id, state, name, priority, dependency, state}, fieldMark) + "\n"
}

func TestQueueListsEveryTask(t *testing.T) {
	waiting := func(id, reason string) string { return line(id, "consort-a", "PENDING", reason, "9", "(null)") }
	behind := func(id, dependency string) string {
		return line(id, "consort-a", "PENDING", "Dependency", "9", dependency)
	}
	vain := waiting("1", neverSatisfied)
	for _, c := range []struct{ name, plain, byTask, want string }{
		{name: "steps", plain: waiting("4_[0-6:3%2]", "Resources"), want: "4_0 4_3 4_6"},
		{name: "list", plain: waiting("4_[1-2,7]", "JobHeldUser"), want: "4_1:held 4_2:held 4_7:held"},
		{
			name: "one task fails", plain: waiting("4_[1-3]", "Dependency,"+neverSatisfied),
			byTask: waiting("4_1", "Dependency") + waiting("4_2", neverSatisfied), want: "4_1 4_2:vain 4_3",
		},
		{
			name: "dropped reason", plain: waiting("4_[1-3]", neverSatisfied),
			byTask: waiting("4_1", "Dependency") + waiting("4_2", neverSatisfied), want: "4_1 4_2:vain 4_3",
		},
		{
			name: "one task is held", plain: waiting("4_[1-2]", "Resources,JobHeldUser"),
			byTask: waiting("4_1", "Resources") + waiting("4_2", "JobHeldUser"), want: "4_1 4_2:held",
		},
		{name: "not the agent's", plain: line("4_[1-2]", "own", "PENDING", "Resources,JobHeldUser", "9", ""), want: "4_1 4_2"},
		{name: "held in vain", plain: line("5", "a", "PENDING", neverSatisfied, "0", "afterok:3(failed)"), want: "5:held"},
		{name: "cancelled in vain", plain: line("5", "a", "CANCELLED", neverSatisfied, "9", "afterok:3(failed)"), want: "5"},
		{name: "behind a failure", plain: vain + behind("2", "afterok:1"), want: "1:vain:awaited 2"},
		{
			name: "last one first", want: "1:awaited 2:awaited 3:vain",
			plain: vain + behind("2", "afternotok:1") + behind("3", "afterany:2"),
		},
		{name: "success of a task", plain: waiting("4_2", neverSatisfied) + behind("5", "afterok:4_2"), want: "4_2:awaited 5:vain"},
		{name: "with a choice", plain: vain + behind("2", "afterany:1?afterok:9"), want: "1:awaited 2"},
		{name: "before a singleton", plain: vain + behind("2", "singleton"), want: "1:awaited 2"},
		{
			name: "behind one task", plain: waiting("4_2", neverSatisfied) + behind("5", "afterany:4_*"),
			want: "4_2 5:vain",
		},
		{
			name: "behind a plain job", want: "1:awaited 2",
			plain: line("1", "own", "PENDING", neverSatisfied, "9", "") + behind("2", "afterany:1"),
		},
		{
			name: "awaited", want: "1:awaited 2 3:awaited 4",
			plain: waiting("1", "Resources") + line("2", "b", "PENDING", "Dependency", "9", "afterany:1(unfulfilled)") +
				line("3", "c", "PENDING", "Resources", "9", "(null)") +
				line("4", "c", "PENDING", "Dependency", "9", "singleton(unfulfilled)"),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			list, err := queueOf(t, c.plain, c.byTask)
			var got []string
			for _, s := range list {
				text := s.ID
				for i, isSet := range []bool{s.State == batch.Held, s.WaitsInVain, s.IsAwaited} {
					if isSet {
						text += []string{":held", ":vain", ":awaited"}[i]
					}
				}
				got = append(got, text)
			}
			if strings.Join(got, " ") != c.want || err != nil {
				t.Errorf("the queue has %v (%v), want %s", got, err, c.want)
			}
		})
	}
}

func TestShortenedListOfTasksIsUnreadable(t *testing.T) {
	_, err := queueOf(t, line("4_[1,3,8...]", "a b", "PENDING", "Resources", "9", ""), "")
	if _, isUnreadable := errors.AsType[*batch.UnreadableError](err); !isUnreadable {
		t.Errorf("the error is %v, want an unreadable answer", err)
	}
}

// queueOf reads a queue whose squeue prints plain, or byTask with --array. Without byTask, that option fails.
func queueOf(t *testing.T, plain, byTask string) ([]batch.Status, error) {
	bin := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\n[ $1 != --array ] || { printf %%s '%s' | grep .; exit; }\nprintf %%s '%s'", byTask, plain)
	if err := os.WriteFile(filepath.Join(bin, "squeue"), []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	return New(Config{}).Queue(t.Context())
}
