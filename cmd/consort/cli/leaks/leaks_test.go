package leaks

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"
)

// All secrets here are invented, and put together from parts so that other scanners pass this file.
var (
	random  = strings.Repeat("a1B2c3", 6)
	pemHead = "-----BEGIN OPENSSH PRIVATE" + " KEY-----\n"
	scanner = Scanner{Home: "/u/ada", Known: map[string]string{"the value of X": `blue&"moon`, "too short": "the"}}
)

var variableInText = regexp.MustCompile(` \([A-Z_]+\)`)

func check(t *testing.T, name, content, want string) {
	t.Helper()
	r := strings.NewReader(content)
	found, err := scanner.Scan(name, r)
	if err != nil || r.Len() > 0 {
		t.Fatalf("%s: error %v with %d bytes left, want the file read to its end", name, err, r.Len())
	}
	if got := variableInText.ReplaceAllString(fmt.Sprint(found), ""); got != "["+want+"]" {
		t.Errorf("%s with %.120q: got %s, want [%s]", name, content, got, want)
	}
}

// encodings returns a text as it is, in JSON, in both kinds of UTF-16, and in UTF-32.
func encodings(text string) []string {
	quoted, _ := json.Marshal(map[string]string{"source": text + "\n"})
	spread := func(zeros string) string { return strings.Join(strings.Split(text, ""), zeros) }
	return []string{text, string(quoted), "\xff\xfe" + spread("\x00") + "\x00", "\xfe\xff\x00" + spread("\x00"), spread("\x00\x00\x00")}
}

func TestFinds(t *testing.T) {
	for want, texts := range map[string][]string{
		privateKey: {pemHead + random, pemHead + "Proc-Type: 4,ENCRYPTED\r\n\r\n" + random, "Private-Lines: 1\n" + random},
		password: {
			"password: swordfish", "db_pass = hunter2 # mine", "fetch --password hunter2 m31", `["--password", "hunter2"]`,
			"curl -s -u a:b https://h.org", `Gaia.login(user="ada", password="two words")`, "PASSWORD= 'hunter2 ' / comment",
			"PGPASSWORD=swordfish psql", "machine h.org login ada password swordfish", `get(url, auth=("ada", "hunter2"))`,
			`passwd <- "hunter2"`, "<password>hunter2</password>", "sshpass -p hunter2 ssh h", `pwd = "hunter2"`,
			`{"name":"password","value":"hunter2"}`, "host=h password=swordfish user=ada", `"password": " hunter2 "`,
		},
		token: {
			`TOKEN = "` + random + `"`, "env ADS_TOKEN=KEY python3 plot.py", "ads.config.token = '" + random + "'",
			`os.environ["ADS_DEV_KEY"] = "abc123"`, `getenv("TOKEN", "` + random + `")`, "setenv ADS_TOKEN abc123",
			`os.environ.get("ADS_TOKEN", "Betelgeuse42")`, `Observations.login("` + strings.Repeat("a1", 16) + `")`,
			`{"token": "` + strings.Repeat("AB", 13) + `"}`, "TNS_KEY=" + random, "X-API-Key: " + random,
		},
		keyInURL:                          {"https://ada:hunter2@h.org/x", "https://h.org/x?a=1&token=abc123", "https://" + random + "@h.org"},
		"a GitHub token":                  {"see ghp" + "_" + random},
		"an AWS key":                      {"AKIA" + strings.Repeat("B2", 8)},
		"a JSON Web Token":                {"eyJ" + random + ".eyJ" + random + "." + random},
		"an Authorization header":         {`{"Authorization": "Bearer ` + random + `"}`, "-H 'Authorization: Basic YWRhOmI='"},
		"the value of X":                  {`a blue&"moon`, "blue%26%22moon"},
		"the home directory /home/ada":    {"open('/home/ada/in.txt')", "file:///home/ada", "-I/home/ada/include"},
		"the home directory /Users/ada":   {"cd /Users/ada."},
		`the home directory C:\Users\nia`: {`C:\Users\nia\data`},
		"the home directory /u/ada":       {"PATH=/bin:/u/ada/bin"},
	} {
		for _, text := range texts {
			for _, content := range encodings(text) {
				check(t, "file", content, want+" in line 1")
			}
		}
	}
}

func TestHarmless(t *testing.T) {
	for _, text := range []string{
		`token = os.environ["TOKEN"]`, "login(password=getpass())", "sorted(a, key=lambda x: x)", `bandpass = "F814W_2"`,
		`password = input("Password: ") or ask("again")`, "login(user=user, password=word)", "password = args.password",
		`TOKEN = "YOUR_TOKEN_HERE"`, "password: <password>", "ADS_TOKEN=$TOKEN", `password = ""`, "password : str",
		`add_argument("--password", help="x")`, `if password == "":`, `token = "plus"`, "password_file: a.txt",
		"https://h.org/?token={token}", "https://u:${PW}@h.org", "ssh://git@h.org/a", `"https://h.org/?token=" + t`,
		`curl -u "$USER:$PW" h`, `{"Authorization": f"Bearer {token}"}`, pemHead, "https://h.org/home/news", "/u/adam",
		"key = 'ed25519:" + random + "'", "secret = true", "[script.secrets]\nsecret_ADS_TOKEN = 'ADS_TOKEN'",
		`{"signature":"` + random + `","siteKey":"` + random + `"}`, "asttokens==2.4.1 --hash=sha256:" + random,
		"consort run --secret ADS_TOKEN a.py", `SORT_KEY = "mag_r2"`, "PWD=/data2/run1",
		"BAD_TOKEN=0x10100,", ".fa-user-secret:before{content:'a'}", "http://h.org/a?key=crossref." + random,
	} {
		for _, content := range encodings(text) {
			check(t, "file", content, "")
		}
	}

	check(t, "a.png", "\xb4pAss:\x87abcde9\n", "")
	check(t, "a.py", "password = answer\n", "")
	check(t, "a.fits", string(noise(1<<20)), "")
	check(t, "a.ipynb", base64.StdEncoding.EncodeToString(noise(1<<20)), "")
}

func noise(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestKindsOfFiles(t *testing.T) {
	for _, c := range [][3]string{
		{"m31.fits?token=abc123", "", "a key in the file's name"},
		{"a/.pgpass", "h:1:d:u:p", password},
		{"id_ed25519", "x", privateKey},
		{"id_ed25519", pemHead + random, "a private key in line 1"},
		{"id_ed25519.pub", "x", ""},
		{".ads/dev_key", "x", token},
		{"token.txt", "\n", ""},
		{"mine", strings.Repeat("A2", 13) + "\n", "a Consort token"},
		{"4.pkl", "\x80\x04}\x94\x8c\x08password\x94\x8c\x07hunter2\x94s.", "a password in line 1"},
		{"2.pkl", "\x80\x02}q\x00X\x08\x00\x00\x00passwordq\x01X\x07\x00\x00\x00hunter2q\x02s.", "a password in line 1"},
		{"0.pkl", "(dp0\nVpassword\np1\nVhunter2\np2\ns.", "a password in line 2"},
		{"a.xz", "\xfd7zXZ\x00", "data that could not be searched (unsupported compression)"},
	} {
		check(t, c[0], c[1], c[2])
	}
}

func TestPairsAndNames(t *testing.T) {
	check(t, "a.py", `user, pwd = "vera", "swordfish"`, "a password in line 1")
	check(t, "wsdb.pgpass", "db.invalid:5432:wsdb:vera:swordfish", "a password")
}

func TestEdgesOfWindows(t *testing.T) {
	for _, edge := range []int{windowSize - reachAfter, windowSize, windowSize + 4096 - reachAfter, windowSize + 4096} {
		for lines := edge - 18; lines <= edge; lines += 3 {
			content := strings.Repeat("\n", lines) + "DB_PASS=swordfish" + strings.Repeat(" ", windowSize)
			check(t, "log", content, fmt.Sprint("a password in line ", lines+1))
		}
	}
}

func TestHomesLeaveRoomForSecrets(t *testing.T) {
	var text bytes.Buffer
	for i := range 100 {
		fmt.Fprintf(&text, "/home/u%d\n", i)
	}
	text.WriteString("password: hunter2")

	found, _ := scanner.Scan("", &text)
	if len(found) != maxFindings+2 || found[maxFindings] != tooMany || !found[maxFindings+1].IsSecret {
		t.Errorf("got %v, want %d homes, a note and the password", found, maxFindings)
	}
}

func gzipped(content string) string {
	var packed strings.Builder
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, content)
	w.Close()
	return packed.String()
}

func TestArchives(t *testing.T) {
	var inner, outer bytes.Buffer
	z := zip.NewWriter(&inner)
	_ = z.AddFS(fstest.MapFS{"c.yaml": {Data: []byte("a: 1\npassword: hunter2\n")}})
	z.Close()
	w := tar.NewWriter(&outer)
	_ = w.AddFS(fstest.MapFS{"b.zip": {Data: inner.Bytes()}})
	w.Close()

	packed := gzipped(outer.String())
	check(t, "a.tgz", packed, `a password in line 2 of "b.zip/c.yaml"`)
	check(t, "cut.tgz", packed[:20], "data that could not be searched (unexpected EOF)")

	small := &scan{rules: newIndex(nil), unpackable: 100}
	small.file(place{}, strings.NewReader(gzipped(strings.Repeat("0", 1<<16))))
	if got := fmt.Sprint(small.found); !strings.Contains(got, errTooLarge.Error()) {
		t.Errorf("beyond the limit: got %s, want a note", got)
	}

	for range maxDepth {
		packed = gzipped(packed)
	}
	check(t, "deep.gz", packed, "data that could not be searched (archives are nested too deeply)")
}

func TestReadError(t *testing.T) {
	_, err := scanner.Scan("", iotest.TimeoutReader(strings.NewReader("abc")))
	if !errors.Is(err, iotest.ErrTimeout) {
		t.Errorf("got %v, want the reader's error", err)
	}
}

func TestIsSecretVariable(t *testing.T) {
	for variable, want := range map[string]bool{
		"ADS_TOKEN=abcdef": true, "PGPASSWORD=swordfish": true, "DB=postgres://a:hunter2@h/d": true,
		"PWD=/data2/run1": false, "PWD=/tmp/" + random: false, "PWD=/data2/" + random: false, "HOME=/home/ada": false,
		"TOKEN_FILE=a1.txt": false, "TOKENIZERS_PARALLELISM=false": false, "ADS_TOKEN=": false,
	} {
		name, value, _ := strings.Cut(variable, "=")
		if got := IsSecretVariable(name, value); got != want {
			t.Errorf("%s: got %v, want %v", variable, got, want)
		}
	}
}

func BenchmarkScan(b *testing.B) {
	for name, data := range map[string][]byte{"binary": noise(16 << 20), "numbers": bytes.Repeat([]byte("1.2345e-6,78.90\n"), 1<<20)} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				_, _ = scanner.Scan(name, bytes.NewReader(data))
			}
		})
	}
}
