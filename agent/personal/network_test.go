package personal

import (
	"testing"

	"consort/agent/doctor"
)

func TestOneWorkingNodeIsEnough(t *testing.T) {
	key, sftp := doctor.Result{Check: "site key", OK: true}, doctor.Result{Check: "SFTP", OK: true}
	noHTTPS, noSFTP := doctor.Result{Check: "HTTPS"}, doctor.Result{Check: "SFTP"}
	for name, c := range map[string]struct {
		results []doctor.Result
		works   bool
	}{
		"one node is down":     {[]doctor.Result{noHTTPS, key, noSFTP, sftp}, true},
		"SFTP is blocked":      {[]doctor.Result{key, noSFTP, noSFTP}, false},
		"the key is refused":   {[]doctor.Result{{Check: "site key"}, sftp}, false},
		"before the enrolment": {[]doctor.Result{noHTTPS}, false},
	} {
		if err := unreachable(c.results); (err == nil) != c.works {
			t.Errorf("%s: got %v, want an error: %t", name, err, !c.works)
		}
	}
}
