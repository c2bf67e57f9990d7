package scripttest

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"consort/shared/prov"
)

var (
	readsSeed     = flag.Uint64("reads-seed", 1, "seed of the first project that is compared with strace")
	readsProjects = flag.Uint64("reads-projects", 1, "number of such projects at each site; above 1, also on NFS")
)

// stepLanguage has the parts of a generated step. In a statement, @ stands for a data file.
type stepLanguage struct {
	source, command string
	begin, end      string
	exact           []string // statements that clearly read the file, or clearly do not
	vague           []string // statements that leave a doubt
}

var stepLanguages = []stepLanguage{
	{
		source: "step.sh", command: "sh step.sh", begin: "set -e",
		exact: []string{
			"cat @ >/dev/null", ". ./@", "cp @ @.copy", "cp -p @ @.kept", "ls -l @ >/dev/null", "echo '# by the shell' >@",
			`old=$(cat @); echo "$old more" >@`, "sed -i s/^/#/ @", "rm @; echo '# anew' >@",
		},
		vague: []string{"echo '# more' >>@", "tar --atime-preserve -cf - @ | wc -c", "touch @"},
	},
	{
		source: "step.py", command: "python3 step.py", begin: "import mmap, os, shutil, model",
		exact: []string{
			"open('@').read()", "mmap.mmap(os.open('@', os.O_RDONLY), 0, prot=mmap.PROT_READ)[0]", "os.stat('@')",
			"shutil.copyfile('@', '@.sent')", "open('@', 'w').write('# by Python\\n' * 999)", "open('@').close()",
			"shutil.copyfile('@', 'new'); os.replace('new', '@')",
		},
		vague: []string{"open('@', 'r+').write('##')"},
	},
	{
		source: "step.c", command: "./step", end: "}",
		begin: "#include <fcntl.h>\n#include <sys/mman.h>\n#include <unistd.h>\nint main(void) { char c;",
		exact: []string{
			`pread(open("@", O_RDONLY), &c, 1, 2);`, `c = *(char *)mmap(0, 1, PROT_READ, MAP_PRIVATE, open("@", O_RDONLY), 0);`,
			`access("@", R_OK);`, `write(creat("@", 0600), "# by C\n", 7);`,
			`copy_file_range(open("@", O_RDONLY), 0, creat("@.range", 0600), 0, 1 << 20, 0);`,
		},
		vague: []string{`write(open("@", O_WRONLY | O_APPEND), "#\n", 2);`},
	},
}

// generatedProject is a directory in which each step uses a random choice of the data files, also of earlier steps.
type generatedProject struct {
	*user
	dir    string
	random *rand.Rand
}

func (u *user) generateProject(seed uint64) generatedProject {
	dir := u.ok(fmt.Sprintf("mktemp -d $PWD/seed-%d-XXXX", seed))
	p := generatedProject{u, dir, rand.New(rand.NewPCG(seed, 0))}
	lines := "mkdir data; echo 'x = 1' >model.py; echo 'x = 2' >unused.py"
	for i := range 16 {
		lines += fmt.Sprintf("; seq -f '# %d %%g' %d >data/%[1]d.txt", i, 1<<p.random.IntN(13))
	}
	p.do(lines)
	return p
}

func (p generatedProject) do(lines string) string {
	p.Helper()
	return p.ok("cd " + p.dir + "; " + lines)
}

// tracedStep is what a step does without Consort.
type tracedStep struct {
	given, written            []string
	isOpened, isRead, isVague map[string]bool
}

// tracedRead matches the file that a system call reads, in the output of strace -y.
var tracedRead = regexp.MustCompile(
	`(?:(?:read|pread64|readv|copy_file_range|splice)\(|mmap\(.*, |sendfile\(\S+ |FICLONE, )\d+<[^>]*/traced/([^>]+)>|` +
		`execve\("\./([^"]+)"`)

// tracedOpen matches the file that a system call has opened.
var tracedOpen = regexp.MustCompile(`= \d+<[^>]*/traced/([^>]+)>`)

// addStep writes a step, and runs it under strace in a copy of the project.
func (p generatedProject) addStep(l stepLanguage) tracedStep {
	step := tracedStep{isOpened: map[string]bool{}, isRead: map[string]bool{}, isVague: map[string]bool{}}
	data := strings.Fields(p.do("echo data/*"))
	p.random.Shuffle(len(data), func(i, j int) { data[i], data[j] = data[j], data[i] })

	text := l.begin + "\n"
	for i, statement := range slices.Concat(l.exact, l.vague) {
		file := data[i]
		step.isVague[file] = i >= len(l.exact)
		text += strings.ReplaceAll(statement, "@", file) + "\n"
	}
	p.Log(text)
	if err := os.WriteFile(filepath.Join(p.dir, l.source), []byte(text+l.end), 0o644); err != nil {
		p.Fatal(err)
	}
	if l.source == "step.c" {
		p.do("gcc -D_GNU_SOURCE -o step step.c")
	}

	step.given = strings.Fields(p.do("find * -type f"))
	trace := p.do("rm -rf ~/traced; cp -r . ~/traced; cd ~/traced; touch -d 2000-01-01 data/*; strace -fy -s0 -o ~/trace " +
		"-e %file,read,pread64,readv,copy_file_range,splice,mmap,sendfile,ioctl " + l.command + `; grep 'traced/\|execve' ~/trace`)
	for _, match := range tracedOpen.FindAllStringSubmatch(trace, -1) {
		step.isOpened[match[1]] = true
	}
	for _, match := range tracedRead.FindAllStringSubmatch(trace, -1) {
		step.isRead[match[1]+match[2]] = true
	}
	step.written = strings.Fields(p.do("cd ~/traced; find data -type f -newermt 2001-01-01"))
	if len(step.isRead) < 4 {
		p.Fatalf("strace shows reads of %v, want the program and at least three files", step.isRead)
	}
	return step
}

// recordedAccess returns the access to each input in the provenance of a job, and the whole document.
func (u *user) recordedAccess(job string) (access map[string]string, text string) {
	out, err := u.command(u.Context(), "consort prov export --back "+job).Output()
	var document struct{ Used map[string]map[string]any }
	if err != nil || json.Unmarshal(out, &document) != nil {
		u.Fatalf("cannot export the provenance: %v: %s", err, out)
	}

	access = map[string]string{}
	for _, usage := range document.Used {
		if value, found := usage["fed:access"]; found {
			file, _, _ := strings.Cut(fmt.Sprint(usage["prov:role"]), " (") // a remark can follow
			access[file] = fmt.Sprint(value)
		}
	}
	return access, string(out)
}

// siteQuality is what a site's records must achieve, beyond never missing a read.
type siteQuality struct {
	unobserved      string // the reason in the provenance
	seesReads       bool
	doubtsRewritten bool // a file that was read and then written may be unknown
	seesOverwrite   bool
	seesOnlyOpens   bool // so a file that was opened and closed counts as read
}

var (
	localDisk   = siteQuality{seesReads: true, seesOverwrite: true}
	onlyWatcher = siteQuality{doubtsRewritten: true, seesReads: true, seesOnlyOpens: true}
)

// compare checks the provenance of a step's job.
func (p generatedProject) compare(job string, step tracedStep, site siteQuality) {
	access, document := p.recordedAccess(job)
	if !strings.Contains(document, site.unobserved) || site.unobserved == "" && strings.Contains(document, "not observed") {
		p.Fatalf("want %q as the reason why reads were not observed: %s", site.unobserved, document)
	}

	for _, file := range step.given {
		got := access[file]
		if got == prov.AccessReplaced {
			got = prov.AccessUnknown
		}
		if want := site.allowedAccess(step, file); !slices.Contains(want, got) {
			p.Errorf("%s has the access %q, want one of %q", file, access[file], want)
		}
	}
}

// allowedAccess returns what the provenance may say about a given file.
func (site siteQuality) allowedAccess(step tracedStep, file string) []string {
	const unread = ""
	isRewritten := slices.Contains(step.written, file)
	seesRead := site.seesReads && (!isRewritten || !site.doubtsRewritten)
	switch {
	case step.isVague[file], step.isRead[file] && !seesRead:
		return []string{prov.AccessRead, prov.AccessUnknown}
	case step.isRead[file]:
		return []string{prov.AccessRead}
	case site.unobserved != "":
		return []string{unread, prov.AccessUnknown}
	case !step.isOpened[file], isRewritten && site.seesOverwrite:
		return []string{unread}
	case !isRewritten && site.seesOnlyOpens:
		return []string{prov.AccessRead}
	default:
		return []string{unread, prov.AccessUnknown}
	}
}

const submitStep = "consort run -q --detach --memory 200MiB "

// eachStep generates projects, and in each of them one step in each language. The function must run that step.
func (u *user) eachStep(run func(p generatedProject, command string, step tracedStep)) {
	for i := range *readsProjects {
		p := u.generateProject(*readsSeed + i)
		for _, choice := range p.random.Perm(len(stepLanguages)) {
			run(p, stepLanguages[choice].command, p.addStep(stepLanguages[choice]))
		}
	}
}

func (p generatedProject) submit(words string) (job string) {
	p.Helper()
	return p.do(submitStep + words + " 2>~/log || ! cat ~/log")
}

// compareWithStrace runs generated projects, with further flags of "consort run".
func (u *user) compareWithStrace(flags string, site siteQuality) {
	u.eachStep(func(p generatedProject, command string, step tracedStep) {
		job := p.submit(flags + " " + command)
		p.do("consort run -q --attach " + job)
		p.compare(job, step, site)
	})
}
