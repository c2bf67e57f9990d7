package page_test

import (
	"strings"
	"testing"
	"time"

	"consort/coordinator/api/page"
)

func TestParseShownTime(t *testing.T) {
	now := time.Date(2027, 1, 10, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"8 Jan": "2027-01-08 00:00:00", "8 jan  14:30": "2027-01-08 14:30:00", "24 Dec": "2026-12-24 00:00:00",
		"1 February": "2027-02-01 00:00:00", "8 Jan 2020": "2020-01-08 00:00:00", "7d": "", "32 Jan": "",
	} {
		got, ok := page.ParseShownTime(text, now)
		if ok != (want != "") || ok && got.Format(time.DateTime) != want {
			t.Errorf("%q: got %v, %v, want %q", text, got, ok, want)
		}
	}
}

func TestDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "0 s", 0: "0 s", 40 * time.Millisecond: "0 s", 340 * time.Millisecond: "0.3 s",
		9 * time.Second: "9 s", 9960 * time.Millisecond: "10 s", 59 * time.Second: "59 s", 60 * time.Second: "1 min",
		312 * time.Second: "5 min 12 s", time.Hour: "1 h", 47*time.Hour + 59*time.Minute: "47 h 59 min", 50 * time.Hour: "2 d 2 h",
	} {
		if got := page.Duration(d); got != want {
			t.Errorf("%v: %q, want %q", d, got, want)
		}
	}
}

func TestBytes(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0 B", 999: "999 B", 1000: "1 kB", 2944: "2.94 kB", 16_512: "16.5 kB", 533_000: "533 kB", 999_600: "1 MB",
		67_100_000: "67.1 MB", 1 << 62: "4612 PB",
	} {
		if got := page.Bytes(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestNumber(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 999: "999", 1209: "1\u202f209", -1234567: "-1\u202f234\u202f567"} {
		if got := page.Number(n); got != want {
			t.Errorf("%d: %q, want %q", n, got, want)
		}
	}
}

func TestSentence(t *testing.T) {
	for message, want := range map[string]string{
		"": "", "unknown address": "Unknown address.", "été.": "Été.", "a\xff": "A\uFFFD.",
	} {
		if got := page.Sentence(message); got != want {
			t.Errorf("%q: %q, want %q", message, got, want)
		}
	}
}

// TestCounts checks that the passing of time alone does not change HTML that is compared.
func TestCounts(t *testing.T) {
	since, until := page.Since(time.Now().Add(-125*time.Second)), page.Until(time.Now().Add(time.Hour+time.Second/2))
	if !strings.HasSuffix(string(since), `">2 min 5 s</span>`) || !strings.HasSuffix(string(until), `">1 h</span>`) {
		t.Error(since, until)
	}

	html := string(since+until) + "<b>5 s</b> &lt;span data-since=&#34;17&#34;&gt;5 s"
	want := strings.NewReplacer("2 min 5 s", "", "1 h", "").Replace(html)
	if got := page.WithoutCounts(html); got != want {
		t.Errorf("%s: %s, want %s", html, got, want)
	}
}

func TestPlainError(t *testing.T) {
	const dial = "input a: fetch https://x.org/a.csv: dial tcp"
	for message, want := range map[string]string{
		"": "", "the code failed: dial tcp": "the code failed: dial tcp",
		dial + ": lookup x.org on 10.2.5.3:53: no such host":    "input a: there is no server x.org",
		dial + " 192.0.2.1:8443: connect: connection refused":   "input a: the server x.org refuses connections",
		dial + " 192.0.2.1:443: i/o timeout":                    "input a: the server x.org cannot be reached (i/o timeout)",
		"input a: fetch https://x.org/a: there is no such file": "input a: fetch https://x.org/a: there is no such file",
	} {
		if got := page.PlainError(message); got != want {
			t.Errorf("%s: %s, want %s", message, got, want)
		}
	}
}
