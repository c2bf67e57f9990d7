package progress

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestParse(t *testing.T) {
	for file, want := range map[string]string{
		"":                                  "",
		"\n \n":                             "",
		"0.4 fitting\n":                     "40% fitting",
		"0.4 fitting":                       "40% fitting",
		"\n0.4 fitting":                     "40% fitting",
		"0.29":                              "29%",
		"0.999":                             "99%",
		"1":                                 "100%",
		"1.0000000002 done":                 "100% done",
		".5\tfitting":                       "50% fitting",
		"0,4 ajustement":                    "40% ajustement",
		"0.4, fitting":                      "40% fitting",
		"0.4: fitting":                      "40% fitting",
		"  0.400000006D+00  fitting":        "40% fitting",
		"4e-1":                              "40%",
		"40% fitting":                       "40% fitting",
		"0.5 %":                             "0%",
		"40\u00a0% fitting":                 "40% fitting",
		"3/10 chains":                       "30% chains",
		"1 / 4":                             "25%",
		"1 of 4 chains":                     "25% chains",
		"step 3/10":                         "30% step 3/10",
		"[3/10] fitting":                    "30% [3/10] fitting",
		"fitting: 40%":                      "40% fitting: 40%",
		"0.4 rejected 5% of 3/10":           "40% rejected 5% of 3/10",
		"0.4 -5 dB":                         "40% -5 dB",
		"loading":                           "loading",
		"1 file read":                       "1 file read",
		"1 done":                            "100% done",
		"1 file read, 5%":                   "5% 1 file read, 5%",
		"12/29 10:00 start":                 "12/29 10:00 start",
		"[12/29 10:00:07] step 3/10":        "30% [12/29 10:00:07] step 3/10",
		"12/29 frames":                      "41% frames",
		"42 stars":                          "42 stars",
		"3/0":                               "3/0",
		"0/0":                               "0/0",
		"nan":                               "nan",
		"-0.5":                              "-0.5",
		"1e999/1e999":                       "1e999/1e999",
		"night 03/10/2026":                  "night 03/10/2026",
		"0.1 a\r\n0.2 b\r\n":                "20% b",
		"0.1 a\r0.2 b\r":                    "20% b",
		"\r10% a\r20% b":                    "20% b",
		"\r100% a\n\r0% b\r20% b":           "20% b",
		"epoch 3/10, accuracy 95%":          "30% epoch 3/10, accuracy 95%",
		"fit: 40% in 3/4 s":                 "40% fit: 40% in 3/4 s",
		"1/1,000":                           "0%",
		"step 500/1,000":                    "50% step 500/1,000",
		"250,000 of 1,000,000 stars":        "25% stars",
		"1,5/2,5":                           "60%",
		"0.1 a\n0.2 b\n0.":                  "20% b",
		"0.1 a\n\x00\x00\x00":               "10% a",
		"0.1 a\nsaving\n\n":                 "10% saving",
		"\ufeff0.4 Größe":                   "40% Größe",
		"0.4 Gr\xf6\xdfe\n":                 "40% Größe",
		"\xff\xfe0\x00.\x004\x00\n\x00":     "40%",
		"\x1b[32m0.4\x1b[0m <b>&amp;</b>\a": "40% <b>&amp;</b>",
	} {
		if got := Parse([]byte(file)).String(); got != want {
			t.Errorf("file %q: got %q, want %q", file, got, want)
		}
	}
}

func TestBar(t *testing.T) {
	for file, want := range map[string]string{
		"0": "[----------] 0%", "0.4 fitting": "[####------] 40% fitting", "1": "[##########] 100%", "loading": "loading",
	} {
		if got := Parse([]byte(file)).Bar(); got != want {
			t.Errorf("file %q: got %q, want %q", file, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("3/10 \x1b[2Jfitting\r\n"))
	f.Add([]byte("1.0005 " + strings.Repeat("é", 2*MaxText)))
	f.Fuzz(func(t *testing.T, file []byte) {
		r := Parse(file)
		if r.Fraction != nil && !(*r.Fraction >= 0 && *r.Fraction <= 1) || !utf8.ValidString(r.Text) ||
			utf8.RuneCountInString(r.Text) > MaxText || strings.ContainsFunc(r.Text, unicode.IsControl) {
			t.Errorf("file %q: got %q, want a fraction from 0 to 1 and one short line", file, r)
		}
	})
}
