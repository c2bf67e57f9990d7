package attention

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

var now = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

func TestFailuresAtSite(t *testing.T) {
	ends := map[rune]*state.Attempt{
		's': {State: state.AttemptFailed, Class: "site-transient", Message: "the machine failed"},
		'm': {State: state.AttemptFailed, Class: "site-transient", Message: siteapi.SoftwareFailure("paris") + ": no module"},
		'u': {State: state.AttemptFailed, Class: "user", RunningUs: 1},
		'i': {State: state.AttemptFailed, Class: "user"}, // before the code has started
		'l': {State: state.AttemptLost, Class: "lost"},
		'c': {State: state.AttemptCommitted},
		'x': {State: state.AttemptFailed, Class: "transfer", Message: "input data: no such host"},
		'y': {State: state.AttemptFailed, Class: "site-config", Message: "input data: the policy does not allow it"},
		'z': {State: state.AttemptFailed, Class: "transfer", Message: "input data: no such host"},
		'b': {State: state.AttemptFailed, Class: "site-config", Message: "size of the job: it would never start"},
		'r': {State: state.AttemptFailed, Class: "site-transient", Message: "size of the job: it was refused"},
		'e': {State: state.AttemptFailed, Class: "site-transient", Facts: &command.Facts{ExitCode: new(int32(75))}},
		'o': {State: state.AttemptCommitted}, // at another site
	}
	for _, c := range []struct {
		ends   string
		oneJob bool
		later  time.Duration
		want   string
	}{
		{ends: "ss"}, {ends: "sss", want: kindSiteFailing}, {ends: "sss", oneJob: true}, {ends: "sscs"}, {ends: "sssu"},
		{ends: "uuulll"}, {ends: "m", want: kindSiteSoftware}, {ends: "misss", want: kindSiteSoftware}, {ends: "mc"},
		{ends: "m", later: 23 * time.Hour, want: kindSiteSoftware}, {ends: "m", later: 25 * time.Hour},
		{ends: "xxxyyy"}, {ends: "xyz", want: kindSiteFailing}, // each letter has its own owner
		{ends: "bbbrrr"}, {ends: "brx", want: kindSiteFailing},
		{ends: "eeee"}, {ends: "oeee"}, {ends: "eeeo", want: kindSiteFailing},
	} {
		a := NewAttempts()
		for i, letter := range c.ends {
			end := ends[letter]
			end.Site, end.Job, end.ClosedUs = "paris", fmt.Sprint(i), now.UnixMicro()+int64(i)
			if letter == 'o' {
				end.Site = "lyon"
			}
			if c.oneJob {
				end.Job = "0"
			}
			a.Ended("fit", string(letter), end)
		}
		a.Ended("another-code", "", ends['c'])
		got := ""
		for _, line := range a.lines(now.Add(c.later))["paris"] {
			got += line.Kind
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestCertificateLines(t *testing.T) {
	for days, want := range map[int]string{
		15: "", 10: "soon: the https certificate of node a expires in 10 days",
		2: "now: the https certificate of node a expires in 2 days", -1: "now: the https certificate of node a has expired",
	} {
		got := ""
		for _, line := range CertificateLines("a", []Certificate{{CertificateHTTPS, now.AddDate(0, 0, days)}}, now) {
			got += line.Urgency + ": " + line.Title
		}
		if got != want {
			t.Errorf("%d days: got %q, want %q", days, got, want)
		}
	}
}

func TestBackupLines(t *testing.T) {
	daysAgo := func(n int) int64 { return now.AddDate(0, 0, -n).UnixMicro() }
	for _, c := range []struct {
		last      *state.LastBackup
		siteAdded int64
		want      string
	}{
		{&state.LastBackup{}, daysAgo(1), ""},
		{&state.LastBackup{}, daysAgo(3), "no completed backup is recorded"},
		{&state.LastBackup{TimeUs: daysAgo(2)}, daysAgo(30), ""},
		{&state.LastBackup{TimeUs: daysAgo(9)}, daysAgo(30), "the last backup is 9 days old"},
		{&state.LastBackup{TimeUs: daysAgo(1), MissingFiles: 2}, daysAgo(30), "files that are missing from the last backup: 2"},
	} {
		got := ""
		for _, line := range backupLines(c.last, []*state.Site{{AddedUs: c.siteAdded}}, now) {
			got += line.Title
		}
		if got != c.want {
			t.Errorf("%v: got %q, want %q", c.last, got, c.want)
		}
	}
}

func TestDiskTrend(t *testing.T) {
	for _, c := range []struct {
		hours, gibAnHour int
		want             string
	}{
		{23, 20, ""}, {24, 20, "the disk of node a will be full in about 26 h"}, {48, 1, ""}, {48, -1, ""},
		{720, 1, ""}, {880, 1, "the disk of node a will be full in about 5 days"},
	} {
		trend, got := new(DiskTrend), ""
		for hour := range c.hours + 1 {
			got = ""
			for _, line := range trend.Lines("a", uint64(1000-hour*c.gibAnHour)<<30, now.Add(time.Duration(hour)*time.Hour)) {
				got += line.Title
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestWorstFirst(t *testing.T) {
	var got []string
	for _, line := range sorted([]userapi.Attention{
		{Kind: kindBackup, Urgency: userapi.Soon}, {Kind: "new", Urgency: userapi.Now},
		{Kind: kindCertificate, Urgency: userapi.Soon}, {Kind: kindSiteDisk, Urgency: userapi.Now},
		{Kind: "leader", Urgency: userapi.Now},
	}) {
		got = append(got, line.Kind)
	}
	if want := "leader site-disk new certificate backup"; strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// TestUrgencyIsNewsOnce checks that a problem whose urgency goes up and down gives one more message.
func TestUrgencyIsNewsOnce(t *testing.T) {
	r, got := new(recipient), ""
	for _, urgency := range []string{userapi.Soon, userapi.Soon, userapi.Now, userapi.Soon, userapi.Now} {
		lines := []userapi.Attention{{Kind: kindSiteBlocked, Urgency: urgency}}
		if r.news(lines) != nil {
			got += urgency + " "
			r.markTold(lines)
		}
	}
	if got != "soon now " {
		t.Errorf("messages: %q, want one for each urgency", got)
	}
}
