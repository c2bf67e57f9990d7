package installation

import (
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"consort/shared/testenv"
)

const envSample = `# The server
OPUS_BASE_URL=https://opus.example.org/server/   # with a path
export opus_check_owner = "False"
OPUS_NJOBS_MAX='5'
OPUS_HOME_CONTENT="<p>Two
OPUS_CHECK_PERMISSIONS=false</p>"
OPUS_MANAGER=SLURM
OPUS_SLURM_SBATCH_DEFAULT={"nodes": 2, "mem": "500mb"}
OPUS_APP_TOKENS='{
  "t#1$": {"name": "portal", "active": false, "jobs": ["fit", "cut"]}
}'
`

const pythonSample = `# -*- coding: utf-8 -*-
"""CHECK_PERMISSIONS = False, in a docstring."""
import os
BASE_URL = ('https://opus.example.org'
            "/server/")  # with a path
BASE_IP = os.environ['IP']; CHECK_PERMISSIONS = True
#CHECK_OWNER = True
ALLOW_ANONYMOUS = False
UWS_SERVER_ENDPOINT = u'/uws'
NJOBS_MAX = 1
NJOBS_MAX = 5
TRUSTED = {BASE_IP: 'it\'s me', 'url': BASE_URL.strip()}
if MANAGER == 'SLURM':
    DEBUG = True
MANAGER = '''SLURM'''
SLURM_SBATCH_DEFAULT = {'nodes': 2, 'mem': "500mb",}
APP_TOKENS = {
    # "old": {},
    "t#1$": {"name": "portal", "active" : False, "jobs": ("fit", "cut")},
}`

func TestSettings(t *testing.T) {
	want := Settings{BaseURL: "https://opus.example.org/server", Endpoint: "/uws", AdminName: "opus-admin",
		SQLiteFile: "job_database.db", Hash: "1", CheckPermissions: true, MaxJobs: 5, DefaultSeconds: 120,
		Sbatch:       map[string]string{"nodes": "2", "mem": "500mb"},
		Applications: []Application{{Name: "portal", Token: "t#1$", Codes: []string{"fit", "cut"}}}}
	for _, text := range []string{envSample, pythonSample} {
		wide := []byte{0xff, 0xfe}
		for _, unit := range utf16.Encode([]rune(text)) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), string(wide)} {
			got, err := ParseSettings([]byte(saved))
			if diff := cmp.Diff(want, got); err != nil || diff != "" {
				t.Errorf("%.30q: %v (-want +got):\n%s", saved, err, diff)
			}
		}
	}
}

func TestKindOfSettingsDecidesTheDefaults(t *testing.T) {
	for text, want := range map[string][3]bool{
		"OPUS_BASE_URL=http://a": {false, true, true},
		"BASE_URL = 'http://a'":  {true, false, false},
	} {
		s, err := ParseSettings([]byte(text))
		if got := [3]bool{s.AllowAnonymous, s.CheckPermissions, s.CheckOwner}; err != nil || got != want || s.Sbatch != nil {
			t.Errorf("%s: anonymous, permissions and owner are %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestSettingsAreNeverGuessed(t *testing.T) {
	for text, want := range map[string]string{
		"\nCHECK_OWNER = os.environ.get('X')":       "line 2: CHECK_OWNER is not set to a plain value",
		"if production:\n    CHECK_OWNER = True":    "line 2: CHECK_OWNER is not set to a plain value",
		"if production: a = 1; CHECK_OWNER = True":  "CHECK_OWNER is not set to a plain value",
		"CHECK_PERMISSIONS = CHECK_OWNER = True":    "CHECK_PERMISSIONS is not set to a plain value",
		"DEBUG, CHECK_OWNER = False, True":          "CHECK_OWNER is not set to a plain value",
		"CHECK_OWNER = True and False":              "CHECK_OWNER is not set to a plain value",
		"APP_TOKENS['x'] = {}":                      "APP_TOKENS is not set to a plain value",
		"BASE_URL = f'https://{HOST}'":              "BASE_URL is not set to a plain value",
		"BASE_URL = 'https://a\nCHECK_OWNER = True": "line 1: a quote is not closed",
		"X = [1,\nCHECK_OWNER = True\n":             "line 1: a bracket is not closed",
		"BASE_URL = 'opus.example.org'":             "expected the URL of the OPUS server",
		"OPUS_CHECK_OWNER=${STRICT}":                "CHECK_OWNER is not set to a plain value",
		"OPUS_CHECK_OWNER=maybe":                    `line 1: CHECK_OWNER is "maybe"`,
		"OPUS_NJOBS_MAX=1\nOPUS_CHECK_OWNER 'true":  "line 2 is not NAME=value",
		"OPUS_APP_TOKENS={'secret': 1}":             "APP_TOKENS is not a table in JSON",
		"OPUS_SHA_ALGO=3":                           "expected 1, 224",
		"<VOTABLE/>":                                "contains no OPUS setting",
	} {
		if _, err := ParseSettings([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

func FuzzSettings(f *testing.F) {
	f.Add(envSample)
	f.Add(pythonSample)
	f.Fuzz(func(t *testing.T, text string) {
		testenv.CheckAllocations(t, 2<<20+1000*len(text), func() {
			if s, err := ParseSettings([]byte(text)); err == nil && !strings.HasPrefix(strings.ToLower(s.BaseURL), "http") {
				t.Errorf("the address is %q; want an error or a URL", s.BaseURL)
			}
		})
	})
}
