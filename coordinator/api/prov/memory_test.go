package prov_test

import (
	"bufio"
	"fmt"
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

// heap returns the memory in use.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
