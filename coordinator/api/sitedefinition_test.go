package api_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"testing"
	"testing/fstest"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/siteapi"
)

// largeDefinition has a file of 14 MB, which cannot be compressed.
const largeDefinition = `format = 1
name = "large"
version = "1"
title = "Large"
files = ["table.bin"]
[run]
command = ["/bin/true"]
[[output]]
name = "answer"
main = true
file = "answer.txt"
`

// TestLargeDefinitions: the answers for older agents are streamed, so clients that do not read block nobody.
func TestLargeDefinitions(t *testing.T) {
	table := make([]byte, 14_000_000)
	rand.Read(table)
	n := coordtest.New(t, func(c *coordinator.Config) {
		c.Definitions = append(c.Definitions, definitions.Folder{Name: "large", FS: fstest.MapFS{
			"large/definition.toml": &fstest.MapFile{Data: []byte(largeDefinition)},
			"large/table.bin":       &fstest.MapFile{Data: table},
		}})
	})
	site := n.AddSite("meudon")

	get := func(name string) *http.Response {
		q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.URL+siteapi.DefinitionPath+"/"+name, nil)
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Authorization", "Bearer "+site.Token())
		answer, err := n.Client.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { answer.Body.Close() })
		return answer
	}

	first := get("large")
	for range 8 {
		if status := get("large").StatusCode; status != http.StatusOK {
			t.Fatalf("while other answers wait: status %d, want 200", status)
		}
	}

	var small siteapi.DefinitionFiles
	err := json.NewDecoder(get("probe").Body).Decode(&small)
	if err != nil || small.Name != "probe" || len(small.Files["definition.toml"]) == 0 {
		t.Errorf("a small definition: %s with %d files, %v", small.Name, len(small.Files), err)
	}
	var large siteapi.DefinitionFiles
	if err := json.NewDecoder(first.Body).Decode(&large); err != nil || !bytes.Equal(large.Files["table.bin"], table) {
		t.Errorf("the first answer has %d other bytes, %v; want the table", len(large.Files["table.bin"]), err)
	}
}
