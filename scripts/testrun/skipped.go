package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

const lineWidth = 100

// printSkipped prints how many tests of a report were left to "make test-all", for each reason.
func printSkipped(w io.Writer, report string) error {
	file, err := os.Open(report)
	if err != nil {
		return err
	}
	defer file.Close()
	counts, err := countSkipped(file)
	if err != nil {
		return fmt.Errorf("read %s: %w", report, err)
	}

	reasons := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})
	total, lines := 0, []string{}
	for _, reason := range reasons {
		total += counts[reason]
		item := fmt.Sprintf("%s (%d)", reason, counts[reason])
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(item) < lineWidth {
			lines[last] += ", " + item
		} else {
			lines = append(lines, "\n  "+item)
		}
	}

	text := `Left to "make test-all": the race detector`
	if total > 0 {
		text += fmt.Sprintf(", and %d of the tests. Their reasons:%s", total, strings.Join(lines, ","))
	}
	_, err = fmt.Fprintln(w, "\n"+text+".")
	return err
}

// leftLine is what package testenv logs when it skips a test because of its tier.
var leftLine = regexp.MustCompile(`^\s+\S+\.go:\d+: left to make test-all: (.*)`)

// countSkipped counts the tests that were left to "make test-all", by reason.
func countSkipped(report io.Reader) (map[string]int, error) {
	counts := map[string]int{}
	for events := json.NewDecoder(report); events.More(); {
		var event struct{ Output string }
		if err := events.Decode(&event); err != nil {
			return nil, err
		}
		if m := leftLine.FindStringSubmatch(event.Output); m != nil {
			counts[m[1]]++
		}
	}
	return counts, nil
}
