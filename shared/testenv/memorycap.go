package testenv

import (
	"os"
	"strings"
	"testing"
)

// MemoryCapFile lists the routes of a coordinator that TestMemoryCap covers, and the excuses for all others.
const MemoryCapFile = "cmd/consort/worldtest/testdata/memorycap-routes.txt"

// MemoryCapRoutes returns the excuses in MemoryCapFile by routes such as "GET /jobs". A covered route has the excuse "".
func MemoryCapRoutes(t testing.TB) map[string]string {
	t.Helper()
	text, err := os.ReadFile(RepositoryPath(MemoryCapFile))
	if err != nil {
		t.Fatal(err)
	}

	routes := map[string]string{}
	excuse := ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch first, rest, _ := strings.Cut(line, " "); first {
		case "", "#":
		case "excused:":
			excuse = rest
		default:
			for method := range strings.SplitSeq(first, ",") {
				routes[method+" "+rest] = excuse
			}
		}
	}
	return routes
}
