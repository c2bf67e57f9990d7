package worldtest

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"consort/shared/testenv"
	"consort/shared/uws"
)

// TestConnectionsAndHangup runs a job after SIGHUP, while each port has more connections than the coordinator has files.
func TestConnectionsAndHangup(t *testing.T) {
	t.Parallel()
	const files = 512

	metrics, peer := testenv.ReserveAddress(t), testenv.ReserveAddress(t)
	s := newStandalone(t, "", "", fmt.Sprintf("metrics = %q\ncluster.peer = %q", metrics, peer))
	s.coordinator.stop()
	s.enter = []string{"prlimit", fmt.Sprint("--nofile=", files)}
	s.startCoordinator(t, "")

	for _, address := range []string{s.sftp, peer, metrics, s.http} {
		for range files + 50 {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			if address == s.http {
				fmt.Fprint(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
			}
		}
	}

	for _, p := range []*process{s.coordinator, s.agent} {
		if err := p.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		testenv.WaitFor(t, "SIGHUP in the log of "+p.name, func() bool { return strings.Contains(p.log.String(), "SIGHUP") })
	}

	u := s.userIn(t)
	u.wait(u.run("probe"), uws.Completed)
	if strings.Contains(s.coordinator.log.String(), "too many open files") {
		t.Error("the coordinator has run out of files, want some left for its own work")
	}
}
