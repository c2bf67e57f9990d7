package main

import (
	"debug/buildinfo"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// TestStartIsCheap limits the work that each command pays for before it begins. Allocated bytes stand for time, because
// they do not depend on the machine.
func TestStartIsCheap(t *testing.T) {
	t.Parallel()
	const maxOwnBytes, maxBytes = 1_150_000, 4_800_000

	cmd := exec.Command(testenv.Build{}.Programs(t).Consort, "--help")
	cmd.Env = []string{"GODEBUG=inittrace=1,gctrace=1"}
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}

	own, all := 0, 0
	for _, line := range regexp.MustCompile(`(?m)^init (\S+) .* (\d+) bytes`).FindAllStringSubmatch(string(trace), -1) {
		size, _ := strconv.Atoi(line[2]) // the pattern allows only digits
		all += size
		if strings.HasPrefix(line[1], module+"/") {
			own += size
		}
	}
	if own == 0 || own > maxOwnBytes || all > maxBytes {
		t.Errorf("initialisation allocates %d bytes, %d of them in our packages; want at most %d and %d. Find the "+
			"package with GODEBUG=inittrace=1, and use lazyregexp or sync.OnceValue", all, own, maxBytes, maxOwnBytes)
	}
	if strings.Contains(string(trace), "\ngc 1 @") {
		t.Error("the garbage collector ran; want no collection in a short command, see package startheap")
	}
}

// TestClientKeepsSystemAuthorities checks the setting without which SSL_CERT_FILE would replace the certificate
// authorities of macOS and Windows. Go puts it into the program for every system.
func TestClientKeepsSystemAuthorities(t *testing.T) {
	t.Parallel()
	const want = "x509sslcertoverrideplatform=0"

	info, err := buildinfo.ReadFile(testenv.Build{}.Programs(t).Consort)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for _, setting := range info.Settings {
		if setting.Key == "DefaultGODEBUG" {
			got = setting.Value
		}
	}
	if !strings.Contains(got, want) {
		t.Errorf("the default GODEBUG of consort: got %q, want %s from go.mod", got, want)
	}
}
