package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"consort/shared/testenv"
)

// shell runs a script in a folder, and returns its output.
func shell(t *testing.T, dir, script string) string {
	t.Helper()
	cmd := exec.Command("sh", "-euc", script)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "SOURCE="+testenv.RepositoryPath("."), "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\ngave %v:\n%s", script, err, out)
	}
	return string(out)
}

func wantOutput(t *testing.T, dir, script, want string) {
	t.Helper()
	if out := shell(t, dir, script); !regexp.MustCompile(want).MatchString(out) {
		t.Errorf("%s\ngave\n%s\nwant %s", script, out, want)
	}
}

// ordered are versions from old to new, and their names in packages.
var ordered = [][2]string{
	{"0123456789ab", "0.0.20231114221320+g0123456789ab"},
	{"v0.1.0", "0.1.0"},
	{"v1.2.0-rc1", "1.2.0~rc1"},
	{"v1.2.0-rc1-2-gffffffffffff", "1.2.0~rc1+2.gffffffffffff"},
	{"v1.2.0", "1.2.0"},
	{"v1.2.0-9-gffffffffffff", "1.2.0+9.gffffffffffff"},
	{"v1.2.0-10-g0123456789ab-dirty", "1.2.0+10.g0123456789ab+dirty"},
	{"v1.2.1", "1.2.1"},
}

func TestVersionsOfPackages(t *testing.T) {
	for _, c := range ordered {
		if v, err := parseVersion(c[0] + " 1700000000\n"); err != nil || v.pkg != c[1] || v.program != c[0] {
			t.Errorf("%s: got %+v, %v; want %s", c[0], v, err, c[1])
		}
	}
	for line, want := range map[string]string{"dev 0": "git archive", "v1.2 1700000000": "must look like v1.2.0"} {
		if _, err := parseVersion(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", line, err, want)
		}
	}
}

func TestDpkgSortsVersions(t *testing.T) {
	testenv.Need(t, "dpkg")
	for i := range ordered[1:] {
		shell(t, ".", "dpkg --compare-versions "+ordered[i][1]+" lt "+ordered[i+1][1])
	}
}

// TestArchiveKnowsItsVersion unpacks archives inside their clone, whose newer commit must not count.
func TestArchiveKnowsItsVersion(t *testing.T) {
	testenv.Need(t, "git", "tar")
	if _, err := os.Stat(testenv.RepositoryPath(".git")); err != nil {
		testenv.Skip(t, "needs a clone of the repository")
	}
	dir := t.TempDir()
	const git = `export GIT_CONFIG_GLOBAL=/dev/null GIT_COMMITTER_DATE='1700000000 +0000'
		commit() { git -c user.name=test -c user.email=test@example.org commit -q --allow-empty -m change; }
		`
	shell(t, dir, git+`git init -q; mkdir scripts; cp "$SOURCE/.gitattributes" .; cp "$SOURCE/scripts/version" scripts
		git add .; commit`)
	for _, c := range [][2]string{
		{":", `[0-9a-f]{12}`}, {"git tag v1.2.0", `v1\.2\.0`}, {"git tag other", `v1\.2\.0-1-g[0-9a-f]{12}`},
	} {
		out := shell(t, dir, git+c[0]+`; scripts/version
			rm -rf copy; git archive --prefix copy/ HEAD | tar -x; commit; copy/scripts/version`)
		clone, archive, _ := strings.Cut(strings.TrimSpace(out), "\n")
		if clone != archive || !regexp.MustCompile("^"+c[1]+" 1700000000$").MatchString(clone) {
			t.Errorf("after %s: the clone has %q and the archive %q; want %s and the time in both", c[0], clone, archive, c[1])
		}
	}
	wantOutput(t, dir, "cp scripts/version copy/scripts; copy/scripts/version", "^dev 0\n$")
}

func TestManPage(t *testing.T) {
	const help = `Lists the jobs.
.hidden files count. Exit status:
  0    done

Usage:
  consort job [command]

Examples:
  consort job ls 'a\b'

Run jobs:
  ls          List jobs
  help        Help about any command

Flags:
  -o, --output format   format of the output

Use "consort job [command] --help" for more information about a command.
`
	if got := subcommands(help); len(got) != 1 || got[0][1] != "ls" || got[0][2] != "List jobs" {
		t.Errorf("subcommands: got %q, want only ls", got)
	}
	r := release{version: version{program: "v1.2.0", time: time.Unix(0, 0).UTC()}}
	page := r.manPage("consort-job", "Run jobs", help, []string{"consort", "consort-job-ls"})
	for _, want := range []string{
		`.TH CONSORT-JOB 1 1970-01-01 "Consort v1.2.0"`, "\n\\&.hidden files", ".nf\n\\&  0    done\n",
		`ls \(aqa\eb\(aq`, ".SH FLAGS\n.TP\n\\fB\\&\\-o, \\-\\-output format\\fR\n", ".BR consort-job-ls (1)\n",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
}

func TestLibraryNeedsLicence(t *testing.T) {
	dir := t.TempDir()
	pkg := goPackage{ImportPath: "example.org/lib/part", Dir: filepath.Join(dir, "part"),
		Module: &goModule{Path: "example.org/lib", Version: "v1.0.0", Dir: dir}}
	shell(t, dir, "mkdir part; touch part/license.go")
	paths := map[string]string{}
	if err := pkg.addLicences(paths); err == nil {
		t.Errorf("a library without a licence: got %v, want an error", paths)
	}

	shell(t, dir, "touch NOTICE.txt part/LICENSE")
	err := pkg.addLicences(paths)
	if err != nil || len(paths) != 2 || paths["example.org/lib@v1.0.0: part/LICENSE"] == "" {
		t.Errorf("got %v, %v; want the notice of the module and the licence of the package", paths, err)
	}
}

// TestWholeRelease builds the last commit from a clone, and from an archive with other surroundings and an empty cache.
func TestWholeRelease(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "git", "make", "dpkg-deb", "rpm", "skopeo", "python3", "man")
	dir := t.TempDir()
	shell(t, dir, `git clone -q "file://$SOURCE" clone; make -C clone release
		git -C clone archive --prefix 'an archive/' HEAD | tar -x
		export TZ=Asia/Tokyo GOCACHE=$PWD/cache; umask 077; make -C 'an archive' release
		diff clone/dist/SHA256SUMS 'an archive/dist/SHA256SUMS'`)

	dist := filepath.Join(dir, "clone", "dist")
	for _, c := range [][2]string{
		{"sha256sum -c SHA256SUMS | grep -c OK", "^18\n"},
		{"for f in *.deb; do dpkg-deb -c $f | grep -c ./usr/bin/consort; done", `^([12]\n){4}$`},
		{"for f in *.rpm; do rpm -K --nosignature $f; done | grep -c 'digests OK'", "^4\n"},
		{"rpm -qcp consort-[0-9]*.x86_64.rpm", "^/etc/consort/coordinator.toml\n$"},
		{"for f in *.oci.tar; do skopeo inspect -f '{{.Architecture}}' oci-archive:$f; done", "^amd64\narm64\n$"},
		{"python3 -m zipfile -l *-windows-amd64.zip", `(?s)/consort\.exe.*/LICENCES\.txt`},
		{"python3 -m zipfile -t *.whl", "Done testing"},
		{"tar -tf *-darwin-arm64.tar.gz", `(?s)/LICENCES\.txt\n.*/consort\n.*/consort-job\.1\.gz`},
		{"mkdir ../local; tar -xf *-" + thisPlatform + ".tar.gz -C ../local --strip-components 1\n" +
			"ls -L ../local/lib/consort/programs/*/* | wc -l; ../local/bin/consort-agent version", "^7\nconsort-agent \\w"},
		{"for f in ../local/share/man/man1/*; do MANWIDTH=200 man --warnings -l $f >/dev/null; done", "^$"},
	} {
		wantOutput(t, dist, c[0], c[1])
	}
}

func TestInstalledChangelogAndManualLinkToEachOther(t *testing.T) {
	t.Chdir(testenv.RepositoryPath(""))
	files, err := readManual()
	if err != nil {
		t.Fatal(err)
	}
	installed := map[string][]byte{}
	for _, f := range files {
		installed[f.path] = f.data
	}

	link := regexp.MustCompile(`\]\(([\w./-]+\.md)`)
	for _, page := range []string{changelogFile, "manual/operators/upgrade.md"} {
		links := link.FindAllSubmatch(installed[page], -1)
		if len(links) == 0 {
			t.Errorf("%s is not installed, or has no links", page)
		}
		for _, m := range links {
			if target := path.Join(path.Dir(page), string(m[1])); installed[target] == nil {
				t.Errorf("%s links to %s, which is not installed", page, target)
			}
		}
	}
}
