package clustertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"consort/coordinator"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/coordtest"
	"consort/coordinator/definitions"
	"consort/shared/config"
)

// inProcess runs the nodes in the process of the test, where the race detector sees them.
type inProcess struct {
	*network
	dir      string
	clocks   []atomic.Int64 // offsets, by node
	diskFull []atomic.Bool
}

func newInProcess(t *testing.T, size int) deployment {
	return &inProcess{
		network: newNetwork(), dir: t.TempDir(),
		clocks: make([]atomic.Int64, size+1), diskFull: make([]atomic.Bool, size+1),
	}
}

// ip returns a loopback address that only this process uses. So a node finds its ports free after a restart.
func (*inProcess) ip(node int) string {
	n := 1<<23 | os.Getpid()<<3 | node
	return net.IPv4(127, byte(n>>16), byte(n>>8), byte(n)).String()
}

func (d *inProcess) dataDir(node int) string { return filepath.Join(d.dir, fmt.Sprint(node)) }

func (*inProcess) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (d *inProcess) setClock(node int, offset time.Duration) { d.clocks[node].Store(int64(offset)) }
func (d *inProcess) setDiskFull(node int, full bool)         { d.diskFull[node].Store(full) }

func (d *inProcess) launch(node int, join string, log io.Writer) *process {
	cfg := d.config(node)
	cfg.Join, cfg.Logger = join, slog.New(slog.NewJSONHandler(log, nil))
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{ended: make(chan struct{}), kill: func() {
		d.setDown(node, true)
		cancel()
	}}
	d.setDown(node, false)
	go func() {
		defer close(p.ended)
		defer cancel()
		if p.err = serve(ctx, cfg); p.err != nil {
			fmt.Fprintln(log, "consort:", p.err)
		}
	}()
	return p
}

func serve(ctx context.Context, cfg coordinator.Config) error {
	server, err := coordinator.Start(ctx, cfg)
	if err != nil {
		return err
	}
	return errors.Join(server.Wait(ctx), server.Stop(context.Background()))
}

func (d *inProcess) config(node int) coordinator.Config {
	ip := d.ip(node)
	return coordinator.Config{
		Dir: d.dataDir(node), HTTP: ip + httpPort, SFTP: ip + sftpPort, Metrics: ip + metricsPort, Version: "test",
		Cluster: coordinator.ClusterConfig{
			Peer: ip + peerPort, ElectionTimeout: config.Duration(electionTimeout),
			LogEntries: logEntries, SnapshotEvery: snapshotEvery,
		},
		Definitions: []definitions.Folder{{Name: "testdata", FS: os.DirFS("testdata")}},
		Auth: auth.Config{Tokens: []auth.Token{
			{Name: "alice", SHA256: auth.HashToken(coordtest.Alice)},
			{Name: "bob", SHA256: auth.HashToken(coordtest.Bob)},
			{Name: "operator", SHA256: auth.HashToken(coordtest.Operator), Operator: true},
		}},
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			for to := range d.clocks {
				if address == d.ip(to)+peerPort {
					return d.connect(ctx, link{node, to}, address)
				}
			}
			return nil, fmt.Errorf("%s is not the address of a node", address)
		},
		WallClock: func() time.Time { return time.Now().Add(time.Duration(d.clocks[node].Load())).Round(0) },
		SpaceLimits: content.SpaceLimits{Statfs: func(string) (free, total int64, err error) {
			if d.diskFull[node].Load() {
				return 0, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}},
	}
}
