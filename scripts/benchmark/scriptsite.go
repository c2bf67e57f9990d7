package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent"
	"consort/coordinator/auth"
	"consort/shared/testenv/relay"
)

const scriptBandwidth = 1_250_000_000 // bytes a second

var errNoClones = errors.New("needs root, mkfs.xfs and a loop device")

// scriptSite is a project with two ways to run its script: a coordinator with an agent, and an SSH server as the peer.
// Its directory has the project in "ours", the peer's copy in "theirs", and the peer's remote side in "remote".
type scriptSite struct {
	dir         string
	env         []string
	coordinator *server
	agent       *process
	sshd        *sshServer
	sshMaster   *process

	clientLine, siteLine, peerLine *relay.Line

	cleanups []func() error
}

// scriptData is the random files next to a script.
type scriptData struct {
	files, size int
	isCloned    bool // the site has a file system that clones
}

func (d scriptData) bytes() int64 { return int64(d.files) * int64(d.size) }

func (d scriptData) String() string {
	if d.files == 1 {
		return decimalBytes(d.bytes())
	}
	return count(d.files) + " × " + decimalBytes(int64(d.size))
}

// withScriptSite calls use with new servers, which have not seen the data yet. It then checks the data of one more job.
func (b *bench) withScriptSite(ctx context.Context, data scriptData, use func(*scriptSite) error) (err error) {
	s := &scriptSite{}
	if s.dir, err = b.scratch("script"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	s.env = []string{"HOME=" + s.dir, "PATH=" + b.bin + ":" + os.Getenv("PATH")}

	if data.isCloned {
		if err := s.mountXFS(ctx); err != nil {
			return err
		}
	}
	if err := s.startCoordinator(b); err != nil {
		return err
	}
	if err := s.startAgent(ctx, b); err != nil {
		return err
	}
	if err := s.startPeer(ctx); err != nil {
		return err
	}
	err = s.shell(ctx, fmt.Sprintf(`mkdir empty ours ours/data theirs
		head -c %d /dev/urandom | split -d -a 5 -b %d - ours/data/; cp -a ours/data theirs
		cd empty; consort run true`, data.bytes(), data.size))
	if err != nil {
		return err
	}

	if err := use(s); err != nil {
		return err
	}
	s.setRoundTrip(0)
	return s.shell(ctx, `cd ours; echo 'cat data/* | cksum >sum.txt' >sum.sh; consort run --yes sum.sh
		cat ../theirs/data/* | cksum | cmp - sum.txt`)
}

func (s *scriptSite) close() (err error) {
	for _, cleanup := range slices.Backward(s.cleanups) {
		err = errors.Join(err, cleanup())
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

func (s *scriptSite) onClose(cleanup func()) {
	s.cleanups = append(s.cleanups, func() error {
		cleanup()
		return nil
	})
}

func (s *scriptSite) newLine() *relay.Line {
	line := relay.New(0, scriptBandwidth)
	s.onClose(line.Close)
	return line
}

func (s *scriptSite) setRoundTrip(d time.Duration) {
	for _, line := range []*relay.Line{s.clientLine, s.siteLine, s.peerLine} {
		line.SetRoundTrip(d)
	}
}

// mountXFS cannot be interrupted, so that no mount is left behind.
func (s *scriptSite) mountXFS(ctx context.Context) error {
	err := s.shell(context.WithoutCancel(ctx),
		"mkdir site; truncate -s 64G xfs; mkfs.xfs -q -m reflink=1 xfs; mount -o loop xfs site")
	if err != nil {
		return errors.Join(errNoClones, err)
	}
	s.cleanups = append(s.cleanups, func() error { return runCommand("umount", "--lazy", filepath.Join(s.dir, "site")) })
	return nil
}

func (s *scriptSite) startCoordinator(b *bench) error {
	s.clientLine = s.newLine()
	s.siteLine = s.newLine()
	sftp, err := sftpBehind(s.siteLine)
	if err != nil {
		return err
	}
	if s.coordinator, err = b.coordinator(s.dir, auth.HashToken(operator), sftp...); err != nil {
		return err
	}
	s.cleanups = append(s.cleanups, s.coordinator.stop)

	address, err := s.clientLine.To(s.coordinator.address)
	s.env = append(s.env, "CONSORT_SERVER=http://"+address, "CONSORT_TOKEN="+operator)
	return err
}

func (s *scriptSite) startAgent(ctx context.Context, b *bench) (err error) {
	fromAfar := *s.coordinator
	if fromAfar.address, err = s.siteLine.To(fromAfar.address); err != nil {
		return err
	}
	file, err := enrolSite(ctx, &fromAfar, "", agent.Batch{Slots: 4, Cores: 4})
	if err != nil {
		return err
	}
	err = s.shell(ctx, `printf '[[allow]]\nscripts = true\nkeys = ["%s"]\n' "$(consort key)" >>site/policy.toml`)
	if err != nil {
		return err
	}

	self, err := os.Executable()
	if err != nil {
		return err
	}
	s.agent, err = startProcess(s.dir, nil, self, reaperCommand, filepath.Join(b.bin, "consort-agent"), "run", "--config", file)
	if err == nil {
		s.cleanups = append(s.cleanups, s.agent.stop)
	}
	return err
}

// startPeer opens the connection that all commands of the peer share, so that none of them has to log in.
func (s *scriptSite) startPeer(ctx context.Context) error {
	sshd, stop, err := startSSHD(ctx, s.dir)
	if err != nil {
		return err
	}
	s.sshd = sshd
	s.onClose(stop)

	s.peerLine = s.newLine()
	address, err := s.peerLine.To("127.0.0.1:" + sshd.port)
	if err != nil {
		return err
	}
	_, sshd.port, _ = net.SplitHostPort(address)
	options := append(sshd.options(), "-F", "none", "-S", filepath.Join(s.dir, "ssh"))
	s.env = append(s.env, "RSYNC_RSH=ssh "+strings.Join(options, " "), "PEER="+sshd.login)

	var ready string
	options = append(options, "-M", "-N", "-o", "PermitLocalCommand=yes", "-o", "LocalCommand=echo", sshd.login)
	if s.sshMaster, err = startProcess(s.dir, &ready, "ssh", options...); err != nil {
		return err
	}
	s.onClose(func() { _ = s.sshMaster.stop() }) // ssh can report the signal as a failure
	return nil
}

func (s *scriptSite) shell(ctx context.Context, lines string) error {
	_, err := s.usageOfShell(ctx, lines)
	return err
}

func (s *scriptSite) usageOfShell(ctx context.Context, lines string) (usage, error) {
	cmd := exec.CommandContext(ctx, "sh", "-ec", lines+"\ncat /proc/$$/io >~/io; exit")
	cmd.Dir = s.dir
	cmd.Env = s.env
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return usage{}, fmt.Errorf("%s: %w: %s", lines, err, out)
	}
	used := readIO(filepath.Join(s.dir, "io"))
	used.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return used, nil
}
