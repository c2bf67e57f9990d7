package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"consort/shared/testenv"
)

// operatingPages are the pages with the steps and alarms of a cluster.
var operatingPages = []string{
	"docs/operators/cluster.md", "docs/operators/upgrade.md", "docs/operators/backup.md", "docs/operators/monitoring.md",
}

// TestOperatingPageWorks runs every block of operatingPages on simulated hosts, except text blocks, which show output.
// Only systemd and DNS are replaced: by testdata/systemctl, and by /etc/hosts.
//
// The test is not parallel, because a busy machine causes elections, and not every step can be repeated.
func TestOperatingPageWorks(t *testing.T) {
	testenv.Soak(t)
	o := newOperator(t)
	o.setUpCluster()
	o.run("you", enrolSite)
	first := o.runJob()
	for _, host := range []string{"a", "b", "c"} {
		o.wantResult(first, "--connect-to ::"+o.addresses[host]+":")
		o.retry(host, "grep -rq halley /var/lib/consort/content/sha256") // each node gets a copy
	}

	o.run("a", "systemctl stop consort")
	o.wantResult(first) // by DNS
	o.step("a", "start")
	o.addProxyAndUpgrade()
	o.run("a", "systemctl stop consort")
	o.wantResult(first)
	o.step("a", "start")
	for _, step := range []string{"backup token", "backup key", "backup", "check backup"} {
		o.step("you", step)
	}
	o.retry("you", "consort cluster status >status && ! grep 'No backup yet' status")
	o.run("you", "age -d -i backup.key backups/*.backup | tar -t | grep backup.json")

	o.run("d", installPackage)
	o.step("d", "prepare")
	o.join("d")
	o.setCommonName("a", "b", "d")
	o.retry("you", o.block("remove")+" || ! consort cluster status | grep c.example") // the answer can be lost
	o.step("c", "erase")
	o.wantThreeNodes()
	o.checkDoctor()

	o.step("b", "erase")
	o.step("d", "erase")
	o.step("a", "recover")
	o.step("a", "start")
	o.wantResult(first)
	o.runJob()

	o.step("a", "new keys")
	o.step("a", "start")
	o.wantResult(first)
	o.runJob() // the agent has accepted the new host key
	o.step("you", "backup")

	o.step("a", "erase")
	o.run("c", "cp -a ../you/backups ../you/backup.key /var/tmp && test $(stat -c %a /var/tmp/backups/*.backup | uniq) = 600")
	o.step("c", "restore")
	o.setCommonName("c")
	o.step("c", "start")
	o.wantResult(first)
	o.runJob()

	outputs := strings.Count(o.page, "```text\n")
	if blocks := strings.Count(o.page, "```")/2 - outputs; len(o.used) != blocks {
		t.Errorf("the pages have %d blocks, and only these were run: %v", blocks, o.used)
	}
}

// installPackage does what the package does, which takes too long to build; TestPackages installs the real one.
const installPackage = `install consort consort-agent /usr/local/bin
sed s,/usr/bin/,/usr/local/bin/, ../packaging/consort.service >/etc/systemd/system/consort.service
mkdir -p /etc/consort
sed s/@NAME@/consort/ ../packaging/postinstall.sh | sh`

func (o *operator) setUpCluster() {
	o.setCommonName("a", "b", "c")
	o.values["HASH"] = o.step("you", "token")
	for _, host := range []string{"a", "b", "c"} {
		o.run(host, installPackage)
		o.step(host, "prepare")
	}
	if out := o.run("a", "systemd-analyze verify --man=no consort.service 2>&1"); strings.Contains(out, "consort") {
		o.t.Errorf("systemd about the unit: %s", out)
	}
	o.step("a", "start")
	o.join("b")
	o.join("c")
	o.wantThreeNodes()

	o.run("you", "curl -fsSL -H 'Accept: text/html' $CONSORT_SERVER | grep 'consort-help@example.org'") // without a login
	o.run("you", "consort cluster status | grep 'No backup yet'")

	metrics := o.run("a", "curl -fsS http://127.0.0.1:9090/metrics")
	_, alarms, found := strings.Cut(readPage(o.t, "docs/reference/metrics.md"), "\n## Further alarms\n")
	if !found {
		o.t.Error(`docs/reference/metrics.md has no section "Further alarms"`)
	}
	alarms, _, _ = strings.Cut(alarms, "\n## ")
	for _, name := range regexp.MustCompile(`consort_\w+`).FindAllString(o.page+alarms, -1) {
		if !regexp.MustCompile(`(?m)^` + name + `\b`).MatchString(metrics) {
			o.t.Errorf("the metric %s does not exist", name)
		}
	}
}

func (o *operator) join(host string) {
	o.values["INVITATION"] = o.step("you", "invite")
	o.step(host, "join")
	o.step(host, "start")
}

func (o *operator) addProxyAndUpgrade() {
	o.step("proxy", "proxy")
	for _, host := range []string{"a", "b", "c"} {
		o.step(host, "trust")
		o.run(host, installPackage)
		o.step(host, "restart")
	}
	o.setCommonName("proxy")
	o.retry("you", o.block("upgrade"))
	o.retry("you", o.block("transfer"))
}

// wantThreeNodes waits until only the site can need attention. Its agent runs only during runJob.
func (o *operator) wantThreeNodes() {
	o.retry("you", "{\n"+o.block("check")+"\n} >check && ! grep Attention check | grep -v 'site meudon has not answered' && "+
		"test $(grep -c ' same$' check) = 3")
}

// checkDoctor checks a site that was enrolled before the node d replaced the node c.
func (o *operator) checkDoctor() {
	out := o.run("you", "consort/consort-agent doctor --config consort/agent.toml | grep -A1 -E ' (SFTP|other node) '")
	checksNewNode := regexp.MustCompile(`(?m)^ok +SFTP +d\.example\.org:2222 `).MatchString(out)
	if !checksNewNode || strings.Contains(out, "c.example.org") {
		o.t.Errorf("doctor has printed\n%s\nwant a check of d.example.org, and none of c.example.org", out)
	}
}

const enrolSite = `consort site add meudon | sed '$d; s/--token-file - .*/--token-file - --batch local/' | sh
cd consort && echo yes | ./consort-agent allow probe && cd ..`

// runJob runs a job at the site, and returns its id. The agent runs only meanwhile, so it needs no time to reconnect.
func (o *operator) runJob() string {
	o.run("you", "(cd consort && exec ./consort-agent run >&2) &")
	job := o.run("you", "consort job submit probe -p text=halley")
	o.wantResult(job)
	o.run("you", "kill $! && wait")
	return job
}

func (o *operator) wantResult(job string, curlOptions ...string) {
	const get = `curl -fsSL -u "root:$(cat token)" %s $CONSORT_SERVER/rest/probe/%s/results/result | grep halley`
	o.retry("you", fmt.Sprintf(get, strings.Join(curlOptions, " "), job))
}

// operator has a root shell on each host. The host "you" is also a site.
type operator struct {
	t         *testing.T
	page      string            // all of operatingPages
	used      map[string]bool   // names of blocks
	values    map[string]string // for the words that a reader replaces
	shells    map[string]*shell
	addresses map[string]string
}

// ownFiles gives a host its own system folders, so that nothing changes on this machine, and a certificate.
const ownFiles = `mkdir -p $HOME/.layers
cd $HOME
mount -t tmpfs none .layers
mkdir -m 755 .layers/etc .layers/work
mount -t overlay -o lowerdir=/etc,upperdir=$HOME/.layers/etc,workdir=$HOME/.layers/work none /etc
for folder in /usr/local/bin /var/lib /var/log /var/tmp /run; do mount -t tmpfs -o mode=755 none $folder; done
umask 022
hostname $NAME
echo 'multi on' >/etc/host.conf
cp ../ca.pem /etc/ssl/certs/ca-certificates.crt
openssl req ` + newKey + ` -CA ../ca.pem -CAkey ../ca.key -keyout key.pem -out cert.pem -subj /CN=$NAME \
	-addext subjectAltName=DNS:$NAME,DNS:consort.example.org -addext basicConstraints=CA:false
ln -s ../consort ../consort-agent .
install ../systemctl /usr/local/bin`

const newKey = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"

func newOperator(t *testing.T) *operator {
	testenv.Need(t, "haproxy", "openssl", "curl", "setpriv", "runuser", "useradd", "systemd-analyze", "age", "age-keygen")
	names := []string{"a", "b", "c", "d", "proxy", "you"}
	hosts, dir := testenv.NewHosts(t, len(names)), t.TempDir()
	testenv.Build{}.Programs(t).CopyTo(t, dir)
	prepare := `cp -r testdata/systemctl ../../scripts/packaging $0 &&
		openssl req ` + newKey + ` -keyout $0/ca.key -out $0/ca.pem -subj /CN=authority`
	if out, err := exec.Command("sh", "-c", prepare, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	o := &operator{
		t: t, page: readPages(t, operatingPages...), used: map[string]bool{},
		shells: map[string]*shell{}, addresses: map[string]string{},
	}
	for i, name := range names {
		env := []string{
			"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + filepath.Join(dir, name),
			"NAME=" + name + ".example.org",
		}
		o.shells[name] = startShell(t, dir, env, append(hosts.Enter(i+1), "sh", "-eu")...)
		o.addresses[name] = hosts.Address(i + 1)
		o.run(name, ownFiles)
	}
	o.run("you", "install consort /usr/local/bin && rm consort consort-agent")
	o.values = map[string]string{"192.0.2.10": o.addresses["proxy"]}
	return o
}

// setCommonName gives consort.example.org the addresses of some hosts.
func (o *operator) setCommonName(hosts ...string) {
	lines := "127.0.0.1 localhost\n"
	for name, address := range o.addresses {
		lines += fmt.Sprintf("%s %s.example.org\n", address, name)
	}
	for _, name := range hosts {
		lines += o.addresses[name] + " consort.example.org\n"
	}
	for name := range o.shells {
		o.run(name, "echo '"+lines+"' >/etc/hosts.new\nmv /etc/hosts.new /etc/hosts")
	}
}

// block returns the commands below "<!-- step: NAME -->".
func (o *operator) block(name string) string {
	_, text, found := strings.Cut(o.page, "<!-- step: "+name+" -->\n```sh\n")
	if !found {
		o.t.Fatalf("no page has the step %s", name)
	}
	o.used[name] = true
	text, _, _ = strings.Cut(text, "\n```")
	for word, value := range o.values {
		text = regexp.MustCompile(`\b`+regexp.QuoteMeta(word)+`"`).ReplaceAllLiteralString(text, value+`"`)
	}
	return text
}

func (o *operator) step(host, name string) string { return o.run(host, o.block(name)) }

// run runs commands that must succeed, and returns their output.
func (o *operator) run(host, commands string) string {
	o.t.Logf("%s: %.70q", host, commands)
	o.shells[host].paste(o.t, "{\n"+commands+"\n} </dev/null\ntest $? = 0")
	return strings.TrimSpace(o.shells[host].output(o.t))
}

// retry repeats commands until they succeed, or the time of the shell is over. An election can happen at any moment.
func (o *operator) retry(host, commands string) {
	o.run(host, "until "+commands+"\ndo sleep 0.3; done")
}
