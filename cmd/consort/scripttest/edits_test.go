package scripttest

import (
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"consort/agent/batch/sitetest"
	"consort/agent/batch/slurm/slurmtest"
	"consort/shared/testenv"
)

// hiddenWrites changes files in the ways that size and modification time do not show.
const hiddenWrites = `import ctypes, os
def restore(name, old):
    os.utime(name, ns=(old.st_atime_ns, old.st_mtime_ns))
for name in "restored", "../above":
    old = os.stat(name)
    with open(name, "r+") as f:
        f.write("new")
    restore(name, old)

old = os.stat("replaced")
with open("temporary", "w") as f:
    f.write("new")
restore("temporary", old)
os.rename("temporary", "replaced")

os.rename("a", "c"), os.rename("b", "a"), os.rename("c", "b")

# No call follows this write, so NFS has no reason to send it. On tmpfs, the read keeps the write from changing any time.
mmap = ctypes.CDLL(None).mmap
mmap.restype = ctypes.POINTER(ctypes.c_char * 3)
with open("mapped", "r+") as f:
    page = mmap(None, 3, 3, 1, f.fileno(), None).contents
assert page.raw == b"old"
page.raw = b"new"
`

const runEdit = "consort run --memory 200MiB --duration 5m "

func (u *user) checkHiddenWrites() {
	u.ok(`git init -q ~/hidden; mkdir -p ~/hidden/work/{a,b}; cd ~/hidden/work
printf old | tee restored replaced mapped a/x ../above kept; printf new >b/x
cat >write.txt <<'END'
` + hiddenWrites + "END\ngit add ..; touch -d 2020-01-01 kept; " + runEdit + "sh -c '/usr/bin/python3 -IS <write.txt'")

	got := u.ok("cd ~/hidden/work; grep -L new restored replaced mapped a/x ../above; grep -L old b/x; find kept -mtime -9")
	if got != "" {
		u.Errorf("a write by the job was not noticed, or an unwritten file came back: %s", got)
	}
}

// dataBytes is the size of the files of makeData.
const dataBytes = 12e6

func (u *user) makeData() {
	u.ok(`mkdir ~/data; cd ~/data; head -c 6000000 /dev/urandom >large; head -c 6000000 /dev/urandom | split -b 1000000`)
}

// checkFreshCopies runs jobs that spoil their own copies, and damages the cache after the agent has begun to trust it.
func (u *user) checkFreshCopies() {
	const job = "cd ~/data; " + runEdit + "-d $(mktemp -dp ~) sh -ec 'md5sum -c sums; echo >large; echo >xaa'\n"
	u.ok("cd ~/data; md5sum large xaa >sums\n" + job + job)
	u.ok(`cd ~/data; for sum in $(sha256sum large xaa | cut -c -64); do
cached=~/site/state/cache/sha256/$sum; touch -r $cached ~/time; echo damage 1<>$cached; touch -r ~/time $cached
done
` + job)
}

// passes returns how often the agent has read or written the size of the data during a command.
func (u *user) passes(counter, command string) float64 {
	count := "$(awk '/" + counter + "/ { print $2 }' /proc/$(cat ~/pid)/io)"
	u.ok("cd ~/data; before=" + count + "; " + command + "; echo $((" + count + " - before)) >~/bytes")
	bytes, err := strconv.ParseFloat(u.ok("cat ~/bytes"), 64)
	if err != nil {
		u.Fatal(err)
	}
	return bytes / dataBytes
}

func TestEditsOnDisks(t *testing.T) {
	needTracing(t)
	testenv.Need(t, "mkfs.ext4", "mkfs.xfs", "nsenter")
	t.Parallel()
	for name, c := range map[string]struct {
		mount                  string
		sweepWrites, editReads float64
	}{
		"ext4":    {"/sbin/mkfs.ext4 -q -N 9000 -J size=4 ~/disk; mount ~/disk", 5, 1},
		"tmpfs":   {"mount -t tmpfs -o size=20G tmpfs", 5, 2},
		"reflink": {"/sbin/mkfs.xfs -q ~/disk; mount ~/disk", 1.5, 0}, // the first row writes its small files itself
	} {
		t.Run(name, func(t *testing.T) {
			u := newSiteOwner(t)
			u.ok("mkdir ~/jobs; truncate -s 20G ~/disk")
			u.enrolOwnSite("--batch local --work ~/jobs/work")
			u.ok("mkdir -p ~/site/state; ln -s ~/jobs/cache ~/site/state")
			u.startOwnSite("unshare -m sh -ec '" + c.mount + " ~/jobs; mkdir ~/jobs/cache; echo $$ >~/pid; exec " + runOwnAgent + "'")
			u.as = []string{"nsenter", "-m", "-t", u.ok("cat ~/pid")}

			u.ok("cd ~/study/work; " + runEdit + "true") // the first job makes the site's copy of the watcher

			const others = 0.4 // programs, messages and the journal
			u.makeData()
			if got := u.passes("wchar", runEdit+"--name s --each n=1..4 true {n}"); got > c.sweepWrites+others {
				t.Errorf("for four rows, the site has written the data %.1f times, want %v", got, c.sweepWrites)
			}
			u.ok("cd ~/data; " + runEdit + "true")
			if got := u.passes("rchar", runEdit+"true edited"); got > c.editReads+others {
				t.Errorf("after an edit, the site has read the data %.1f times, want %v", got, c.editReads)
			}
			u.checkFreshCopies()
			u.checkHiddenWrites()
		})
	}
}

func mapFirstByte(t *testing.T, path string) []byte {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	page, err := syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// TestEditsOnNFS has the cache on NFS too, as a personal site has. The jobs run on another client.
func TestEditsOnNFS(t *testing.T) {
	testenv.Soak(t)
	needTracing(t)
	t.Parallel()
	testenv.Build{Failpoints: true}.Programs(t)
	sitetest.OnSharedFS(t, nil, func(t *testing.T, fs *sitetest.SharedFS) {
		c := slurmtest.Start(t, slurmtest.Options{NoAccounting: true, Nodes: 1, Daemons: fs.Enter(sitetest.Node)})
		u := newSiteOwner(t, "SLURM_CONF="+c.ConfFile).withoutRoot()
		u.enrolOwnSite("--batch slurm --work " + fs.Folder("work", "nobody"))
		u.ok("mkdir -p ~/site/state; ln -s " + fs.Folder("cache", "nobody") + " ~/site/state")
		u.startOwnSite(runOwnAgent)

		u.makeData()
		u.checkFreshCopies()
		u.checkHiddenWrites()

		u.ok("rm -rf ~/study/work/*")
		job, place := u.startWriter()
		u.watchWriter(job, place, func(file string) { fs.Run(sitetest.Node, "runuser", "-u", "nobody", "touch", file) })

		// A page that is modified on the server can be written again without any new time.
		fs.Run(sitetest.Server, "sysctl", "-q", "vm.dirty_expire_centisecs=60000")
		page := mapFirstByte(t, "/mnt/export/cache/sha256/"+u.ok("sha256sum ~/data/large | cut -c -64"))
		copy(page, slices.Clone(page))
		for range 2 {
			job := u.ok("cd ~/data; " + submitStep + "md5sum -c sums")
			u.ok("consort job wait " + job)
			u.wantAccess(job, map[string]string{"large": "read", "xaa": "read", "sums": "read"})
			page[0]++
		}
		if u.ok(`awk '$1 == "COPY:" { n += $2 } END { print n }' /proc/self/mountstats`) == "0" {
			t.Error("the agent has copied all files itself, want the file server to copy them")
		}
	})
}
