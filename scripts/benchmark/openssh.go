package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"time"
)

// errNoSSH is returned if OpenSSH is not installed.
var errNoSSH = errors.New(
	"the comparison needs sshd, sftp and ssh-keygen: install openssh-server and openssh-client")

// uploadWithOpenSSH hashes the files of a folder, uploads them to an OpenSSH server on this machine and hashes them
// there. It returns the time for all this. Nothing is made durable.
func uploadWithOpenSSH(ctx context.Context, b *bench, files string) (time.Duration, error) {
	dir, err := b.scratch("openssh")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	server, stop, err := startSSHD(ctx, dir)
	if err != nil {
		return 0, err
	}
	defer stop()
	to := filepath.Join(dir, "to")
	if err := os.Mkdir(to, 0o700); err != nil {
		return 0, err
	}

	commands := fmt.Sprintf("lcd %s\ncd %s\nput *\n", files, to)
	begin := time.Now()
	for _, step := range []*exec.Cmd{
		exec.CommandContext(ctx, "sh", "-c", "cd "+files+" && sha256sum * >"+filepath.Join(dir, "sums")),
		exec.CommandContext(ctx, "sftp", server.sftpArguments()...),
		exec.CommandContext(ctx, "sh", "-c", "cd "+to+" && sha256sum --quiet -c "+filepath.Join(dir, "sums")),
	} {
		step.Stdin = strings.NewReader(commands)
		if out, err := step.CombinedOutput(); err != nil {
			return 0, fmt.Errorf("%s: %w: %.300s", filepath.Base(step.Path), err, out)
		}
	}
	return time.Since(begin), nil
}

// sshServer is an OpenSSH server on this machine.
type sshServer struct {
	login, port, key string
	pid              int
}

// options are for ssh and sftp. They choose the same cipher as Consort, which is faster than the default of OpenSSH.
func (s *sshServer) options() []string {
	return []string{"-q", "-o", "Port=" + s.port, "-i", s.key, "-o", "IdentitiesOnly=yes", "-o", "StrictHostKeyChecking=no",
		"-o", "UserKnownHostsFile=/dev/null", "-c", "aes128-gcm@openssh.com"}
}

func (s *sshServer) sftpArguments() []string { return append(s.options(), "-b", "-", s.login) }

func startSSHD(ctx context.Context, dir string) (_ *sshServer, stop func(), err error) {
	sshd, err := exec.LookPath("sshd")
	if err != nil {
		if sshd, err = exec.LookPath("/usr/sbin/sshd"); err != nil {
			return nil, nil, errNoSSH
		}
	}

	at := func(name string) string { return filepath.Join(dir, name) }
	for _, key := range []string{"host", "user"} {
		out, err := exec.CommandContext(ctx, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", at(key)).CombinedOutput()
		if err != nil {
			return nil, nil, fmt.Errorf("%w (%w: %s)", errNoSSH, err, out)
		}
	}

	me, err := user.Current()
	if err != nil {
		return nil, nil, err
	}
	port, err := freePort()
	if err != nil {
		return nil, nil, err
	}
	config := fmt.Sprintf("ListenAddress 127.0.0.1\nPort %s\nHostKey %s\nAuthorizedKeysFile %s\nPidFile none\nStrictModes no\n"+
		"UsePAM no\nPasswordAuthentication no\nPermitRootLogin prohibit-password\nSubsystem sftp internal-sftp\n"+
		"SetEnv HOME=%s\n", port, at("host"), at("user.pub"), dir) // without the time for the user's .bashrc
	if err := os.WriteFile(at("sshd_config"), []byte(config), 0o600); err != nil {
		return nil, nil, err
	}
	if os.Geteuid() == 0 {
		_ = os.MkdirAll("/run/sshd", 0o755) // sshd needs it if it runs as root
	}
	server := exec.CommandContext(ctx, sshd, "-D", "-e", "-f", at("sshd_config"))
	if err := server.Start(); err != nil {
		return nil, nil, err
	}
	stop = func() { _ = server.Process.Kill(); _ = server.Wait() }
	if err := waitReachable(ctx, "127.0.0.1:"+port); err != nil {
		stop()
		return nil, nil, fmt.Errorf("start sshd: %w", err)
	}
	return &sshServer{me.Username + "@127.0.0.1", port, at("user"), server.Process.Pid}, stop, nil
}

func freePort() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer l.Close()
	_, port, err := net.SplitHostPort(l.Addr().String())
	return port, err
}

// waitReachable waits until a server listens at an address, at most 10 s.
func waitReachable(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}
