package worldtest

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"time"

	"consort/shared/userapi"
	"consort/shared/uws"
)

// TestStalledDownloads lets one user request a large result on all connections of a node, without reading it.
func TestStalledDownloads(t *testing.T) {
	s := newCappedWorld(t)
	alice, bob := s.userIn(t), bobIn(t, s)
	content := bytes.Repeat([]byte("0123456789"), 3_000_000)
	job := alice.copyOf(content)

	limit := regexp.MustCompile(`"connections":(\d+)`).FindStringSubmatch(s.coordinator.log.String())
	if limit == nil {
		t.Fatal("want the limit of connections in the coordinator's log")
	}
	count, _ := strconv.Atoi(limit[1])
	answers := stallDownloads(alice, s, "/rest/copy/"+job.ID+"/results/report", count)

	// The server is full when each request has been answered, or is one of the 200 that may wait.
	statuses := map[int]int{}
	for range count - 200 {
		answer := <-answers
		if answer == nil {
			t.Fatalf("a download got no answer, after those with the statuses %v; want the coordinator to stay alive", statuses)
		}
		statuses[answer.StatusCode]++
		if answer.StatusCode != http.StatusOK && answer.Header.Get("Retry-After") == "" {
			t.Fatalf("a download got %s without Retry-After, want that header", answer.Status)
		}
	}
	if len(statuses) != 2 || statuses[http.StatusOK] < 64 || statuses[http.StatusServiceUnavailable] == 0 {
		t.Errorf("the downloads have the statuses %v, want at least 64 with 200, and 503 for the others", statuses)
	}

	bob.wantCopy(bob.copyOf(content), content)
	small := content[:1_000_000]
	alice.wantCopy(alice.copyOf(small), small)

	if s.coordinator.hasEnded() {
		t.Fatalf("the coordinator has ended: %v", s.coordinator.err)
	}
	t.Logf("%d connections; statuses %v; peak of the coordinator: %d MiB", count, statuses,
		peakMemory(t, s.coordinator.cmd.Process.Pid)>>20)
}

// copyOf returns a completed job whose results have a content.
func (u *user) copyOf(content []byte) userapi.Ref {
	submit := submission("copy")
	submit.Uploads = append(submit.Uploads, upload("in", "in", content))
	job := u.submit(submit)
	u.wait(job, uws.Completed)
	return job
}

// wantCopy downloads a result of copyOf with one request.
func (u *user) wantCopy(job userapi.Ref, content []byte) {
	u.Helper()
	status, got := u.get("/rest/copy/" + job.ID + "/results/report")
	if status != http.StatusOK || !bytes.Equal(got, content) {
		u.Errorf("a download: %d with %d bytes (%.100s), want 200 with %d bytes", status, len(got), got, len(content))
	}
}

// stallDownloads sends a request on so many connections, and reads only the headers. A broken connection gives nil.
func stallDownloads(u *user, s *standalone, path string, count int) <-chan *http.Response {
	answers := make(chan *http.Response, count)
	for range count {
		conn, err := net.Dial("tcp", s.http)
		if err != nil {
			u.Fatalf("connect: %v; want the coordinator to stay alive", err)
		}
		u.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(waitLimit))
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n\r\n", path, s.http, u.token)
		go func() {
			answer, _ := http.ReadResponse(bufio.NewReader(conn), nil)
			answers <- answer
		}()
	}
	return answers
}
