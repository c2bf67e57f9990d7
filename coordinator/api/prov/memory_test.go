package prov_test

import (
	"archive/zip"
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"runtime"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// TestSlowReaders checks that clients that request large documents without reading them use little memory.
func TestSlowReaders(t *testing.T) {
	testenv.Slow(t)
	const readers, most = 12, 30 << 20
	n := coordtest.New(t)
	site := n.AddSite("paris")
	job := n.Create("probe", "PHASE", "RUN")
	var doc strings.Builder
	doc.WriteString(`{"prefix": {"x": "https://x.example/"}, "entity": {"x:0": {}`)
	for i := 1; doc.Len() < 1<<20; i++ {
		fmt.Fprintf(&doc, `, "x:%d": {}`, i)
	}
	doc.WriteString("}}")
	a := site.TakeLease()
	a.Fail("user", "no", siteapi.Facts{Logs: []siteapi.Log{a.StoreLog(siteapi.LogProvenance, doc.String())}})

	before := heap()
	for range readers {
		conn, err := net.Dial("tcp", strings.TrimPrefix(n.URL, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.(*net.TCPConn).SetReadBuffer(4 << 10); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "GET %s/results/provxml HTTP/1.1\r\nHost: localhost\r\n\r\n", strings.TrimPrefix(job, n.URL))
		if status, err := bufio.NewReaderSize(conn, 16).ReadString('\n'); err != nil || !strings.Contains(status, " 200 ") {
			t.Fatalf("%q %v", status, err)
		}
	}
	if took := heap() - before; took > most {
		t.Errorf("%d clients that do not read take %d MiB", readers, took>>20)
	} else {
		t.Logf("%d MiB", took>>20)
	}
}

// TestLargeDocuments requests documents that wait for their clients on the disk, because they hardly compress.
func TestLargeDocuments(t *testing.T) {
	n := coordtest.New(t)
	site := n.AddSite("paris")
	job := strings.TrimPrefix(n.Create("probe", "PHASE", "RUN"), n.URL)
	var entities []string
	var label string
	for i := range 3000 {
		label = ""
		for part := range 16 {
			label += fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i, part)))
		}
		entities = append(entities, fmt.Sprintf(`"x:e%d": {"prov:label": %q}`, i, label))
	}
	written := `{"prefix": {"x": "https://x.example/"}, "entity": {` + strings.Join(entities, ",") + "}}"
	a := site.TakeLease()
	a.Fail("user", "no", siteapi.Facts{Logs: []siteapi.Log{a.StoreLog(siteapi.LogProvenance, written)}})

	document := n.Get(job + "/provjson").Body
	if !bytes.Contains(document, []byte(label)) {
		t.Fatalf("the document has %d bytes, and lacks the last label: %.200s", len(document), document)
	}
	for _, path := range []string{"/rocrate", "/rocrate?DATA=true"} {
		body := n.Get(job + path).Body
		crate, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
		if err != nil {
			t.Fatalf("%s: %v: %.200q", path, err, body)
		}
		if got, err := fs.ReadFile(crate, "provenance/prov.json"); err != nil || !bytes.Equal(got, document) {
			t.Errorf("%s: got %d bytes and %v, want the document of %d bytes", path, len(got), err, len(document))
		}
	}
}

// heap returns the memory in use.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
