package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-runewidth"

	"consort/shared/userapi"
)

func TestJobTableFits(t *testing.T) {
	now := time.Now()
	start := now.Add(-187 * time.Minute)
	jobs := []userapi.Summary{
		{ID: "j01ke5nzv00aaaaab0000000000", Phase: "EXECUTING", Created: start, Started: start,
			Command: "fit.py " + strings.Repeat("星", 60)},
		{ID: "j01ke5nzv00aaaaac0000000000", Phase: "ERROR", Definition: "fold", Label: "\x1b[2J", Reason: strings.Repeat("why ", 40)},
	}
	table := jobTable{width: 100, now: now}.draw(jobs)

	for line := range strings.SplitSeq(table, "\n") {
		if runewidth.StringWidth(line) > 100 || strings.Contains(line, "\x1b") {
			t.Errorf("want at most 100 columns and no escape sequence: %q", line)
		}
	}
	for _, want := range []string{"j01ke5nzv00aaaaab ", "AGE", "3h07m", "fit.py 星星", "fold", "why why"} {
		if !strings.Contains(table, want) {
			t.Errorf("want %q in\n%s", want, table)
		}
	}
}
