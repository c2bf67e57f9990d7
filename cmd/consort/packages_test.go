package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// scratchRoot lets a shell in new namespaces change the system's folders without changing this machine, and hides the
// source. The shell ends up in a folder with the packages.
const scratchRoot = `umask 022
ip link set lo up
mount -t tmpfs -o mode=755 none /run
cp -r dist /run/dist
cp "$SOURCE/cmd/consort/testdata/systemctl" /run/systemctl
for folder in /etc /usr /var; do
	mkdir -p /run/layers$folder /run/work$folder
	mount -t overlay -o lowerdir=$folder,upperdir=/run/layers$folder,workdir=/run/work$folder none $folder
done
mount -t tmpfs none "$SOURCE"
mount -t tmpfs -o mode=755 none /usr/local
mount -t tmpfs -o mode=755 none /home
mount -t tmpfs -o mode=1777 none /tmp
install -D /run/systemctl /usr/local/bin/systemctl
rm -f /etc/dpkg/dpkg.cfg.d/* # some machines leave out man pages
rm -f /var/lib/man-db/auto-update # or apt would index all man pages of the machine
useradd --create-home astronomer
cd /run/dist`

// TestPackages builds the .deb files for this machine and installs them, as the manual says. Only systemd is replaced,
// by testdata/systemctl. The test is not parallel, so that TestInstall finds the same programs in Go's cache.
func TestPackages(t *testing.T) {
	testenv.Soak(t)
	testenv.Need(t, "apt", "dpkg", nfpm, "ip", "unshare", "runuser", "setpriv", "systemd-analyze", "bwrap")
	testenv.NeedRoot(t, "to install packages into a scratch root")
	needReadmeClients(t)
	if version, _ := exec.Command(testenv.RepositoryPath("scripts/version")).Output(); string(version) == "dev 0\n" {
		testenv.Skip(t, "needs a clone of the repository, or an archive of it")
	}
	dir := t.TempDir()
	buildPackages(t, filepath.Join(dir, "dist"))

	env := []string{
		"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "SOURCE=" + testenv.RepositoryPath("."), "PIP_NO_INDEX=1",
		"DEBIAN_FRONTEND=noninteractive",
	}
	root := &rootShell{t, startShell(t, dir, env, "unshare", "--mount", "--net", "sh", "-eu")}
	root.run(scratchRoot, "")
	install := snippets(t, strings.ReplaceAll(readPage(t, "docs/install.md"), "https://consort.example.org", localServer))
	client, coordinator, agent := install[0], install[1], install[2]

	root.step(coordinator)
	root.run("zcat /usr/share/man/man1/consort-job-submit.1.gz", `(?s)SH NAME.*Create a job and run it.*param`)
	root.run("ls /usr/share/bash-completion/completions/consort /usr/share/zsh/vendor-completions/_consort", "")
	root.run("(cd /usr/share/consort/monitoring && cat prometheus-rules.yml grafana-dashboard.json)", `(?s)alert: .*"panels"`)
	root.run("cat /usr/share/doc/consort/copyright", `(?s)Apache License.*IRAF.*hashicorp/raft@.*Mozilla.*Bigelow`)

	root.startCoordinator()
	root.runAsUser(client)
	root.run("cmp ~astronomer/.local/bin/consort /usr/bin/consort", "")
	root.run("consort site add meudon >/tmp/lines", "")
	root.checkAgentForArm()

	token := root.run(`sed -n 's/^echo \(.*\) | .* enroll .*/\1/p' /tmp/lines`, `\S`)
	agent.text = strings.NewReplacer("TOKEN", token, "--token-file -", "--token-file - --batch local",
		"runuser -u consort-agent -- consort-agent allow", "echo yes | runuser -u consort-agent -- consort-agent allow",
	).Replace(agent.text)
	root.step(agent)
	root.run("! systemd-analyze verify --man=no consort.service consort-agent.service 2>&1 | grep consort", "")
	root.run("consort job submit probe --wait && consort job ls", `probe +COMPLETED +meudon`)

	root.run("cd /run/dist && systemctl stop consort-agent && systemctl stop consort", "")
	root.run("unset CONSORT_TOKEN_FILE", "")
	root.runReadme()
	root.run("dpkg -i --no-triggers consort_*.deb && grep sha256 /etc/consort/coordinator.toml", `"[0-9a-f]{64}"`)
	root.run("dpkg --purge --no-triggers consort consort-agent && test ! -e /usr/lib/consort", "")
	root.run("ls /var/lib/consort /var/lib/consort-agent/site", `(?s)FORMAT.*agent\.key`)
}

const localServer = "http://127.0.0.1:8080"

// nfpm is built by "make soak".
var nfpm = testenv.RepositoryPath(".cache/bin/nfpm")

func buildPackages(t *testing.T, out string) {
	cmd := exec.Command("go", "run", "./scripts/release", "-only-deb", "-clients", "linux-"+runtime.GOARCH, "-out", out)
	cmd.Dir = repository
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "PATH="+filepath.Dir(nfpm)+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the packages: %v\n%s", err, out)
	}
}

// rootShell is root's shell in the scratch root.
type rootShell struct {
	t *testing.T
	*shell
}

// run runs commands that must succeed, and returns their output, which must match an expression.
func (r *rootShell) run(commands, want string) string {
	r.t.Helper()
	r.t.Logf("%.100q", commands)
	r.paste(r.t, "{\n"+commands+"\n} </dev/null\ntest $? = 0")
	out := strings.TrimSpace(r.output(r.t))
	if !regexp.MustCompile(want).MatchString(out) {
		r.t.Fatalf("%s\ngave\n%s\nwant %s", commands, out, want)
	}
	return out
}

func (r *rootShell) step(s snippet) { r.run(s.text, s.want.String()) }

// runAsUser runs blocks in one shell of an ordinary account, in its home folder.
func (r *rootShell) runAsUser(steps ...snippet) {
	script := "cd\n"
	for _, s := range steps {
		script += s.text + "\necho; echo NEXT BLOCK\n"
	}
	out := r.run("cat >/tmp/script <<'END OF SCRIPT'\n"+script+"END OF SCRIPT\n"+
		"runuser -u astronomer -- sh -u /tmp/script", "")
	for _, s := range steps {
		var got string
		if got, out, _ = strings.Cut(out, "NEXT BLOCK"); !s.want.MatchString(got) {
			r.t.Fatalf("%s\ngave\n%s\nwant %s", s.text, got, s.want)
		}
	}
}

// runReadme runs the README with "consort dev", on the port that the README names.
func (r *rootShell) runReadme() {
	r.run(`mkfifo /tmp/ready
		setpriv --reuid astronomer --regid astronomer --init-groups env -C /home/astronomer HOME=/home/astronomer \
			consort dev >/tmp/ready &
		exec 7</tmp/ready; read -r line <&7; echo "$line"`, "^ready http="+localServer)
	r.runAsUser(snippets(r.t, readPage(r.t, "README.md"))...)
	r.run("kill $! && wait $!", "")
}

// startCoordinator follows the comments of the package's coordinator.toml.
func (r *rootShell) startCoordinator() {
	r.run("! consort coordinator --config /etc/consort/coordinator.toml 2>&1", `coordinator\.toml.*sha256`)
	r.run(`hash=$(sed -n 's/^#   //p' /etc/consort/coordinator.toml | sh | tr -d '\n')
		sed -i "s/\"HASH\"/\"$hash\"/" /etc/consort/coordinator.toml
		export CONSORT_TOKEN_FILE=$PWD/token
		systemctl enable --now consort
		curl -fs --retry 120 --retry-delay 1 --retry-all-errors http://127.0.0.1:9090/readyz`, "")
	r.run("stat -c '%U %a' /var/lib/consort", "^consort 700$")
}

// checkAgentForArm pastes the lines of an invitation, up to the enrolment, on a machine that says it is an Arm.
func (r *rootShell) checkAgentForArm() {
	r.run(`{ echo 'uname() { echo Linux aarch64; }'; sed '/ enroll /,$d' /tmp/lines; echo true; } | HOME=/tmp/arm sh`,
		"consort-agent: OK")
	r.run("od -An -tu2 -j18 -N2 /tmp/arm/consort/consort-agent", "^183$") // the processor in the ELF header
}
