package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/valyala/fasthttp"

	"consort/coordinator/auth"
	"consort/shared/userapi"
)

// process is a running program of Consort.
type process struct {
	cmd    *exec.Cmd
	errors *os.File      // its standard error
	waited chan struct{} // closed when it has ended
	err    error         // of its end
}

// start starts a program of Consort. If firstLine is not nil, start waits for the first line of its output.
func (b *bench) start(dir string, firstLine *string, program string, args ...string) (*process, error) {
	return startProcess(dir, firstLine, filepath.Join(b.bin, program), args...)
}

func startProcess(dir string, firstLine *string, path string, args ...string) (*process, error) {
	program := filepath.Base(path)
	log, err := os.OpenFile(filepath.Join(dir, program+".log"), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	p := &process{cmd: exec.Command(path, args...), errors: log, waited: make(chan struct{})}
	p.cmd.Dir, p.cmd.Stderr = dir, log
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if firstLine != nil {
		*firstLine, err = bufio.NewReader(out).ReadString('\n')
	}
	go func() {
		defer close(p.waited)
		_, _ = io.Copy(io.Discard, out)
		p.err = p.cmd.Wait()
	}()
	if err != nil {
		err = errors.Join(fmt.Errorf("%s did not start: %s", program, p.errorOutput()), p.stop())
		return nil, err
	}
	return p, nil
}

// errorOutput returns the end of the program's standard error.
func (p *process) errorOutput() string {
	text, _ := os.ReadFile(p.errors.Name())
	return strings.TrimSpace(string(text[max(0, len(text)-500):]))
}

// stop ends the program. It kills it after 10 s.
func (p *process) stop() error {
	defer p.errors.Close()
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.waited:
		return p.err
	case <-time.After(10 * time.Second):
		_ = p.cmd.Process.Kill()
		<-p.waited
		return fmt.Errorf("%s did not stop: %s", p.cmd.Path, p.errorOutput())
	}
}

// memory returns the resident memory of the program in bytes.
func (p *process) memory() int64 {
	kib, _ := strconv.ParseInt(strings.TrimSuffix(field(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid), "VmRSS"),
		" kB"), 10, 64)
	return kib << 10
}

// cpu returns the CPU time of the program, and of the processes that it started and that have ended. On a shared
// machine, CPU time varies less than elapsed time.
func (p *process) cpu() (own, children time.Duration) { return cpuOf(p.cmd.Process.Pid) }

func cpuOf(pid int) (own, children time.Duration) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(text), ") ") // the fields after the program's name
	fields := strings.Fields(rest)
	if len(fields) < 15 {
		return 0, 0
	}
	ticks := func(i int) time.Duration {
		n, _ := strconv.ParseInt(fields[i], 10, 64)
		return time.Duration(n) * (time.Second / 100)
	}
	return ticks(11) + ticks(12), ticks(13) + ticks(14)
}

// waitUntilIdle waits until the program has finished its background work.
func (p *process) waitUntilIdle(ctx context.Context) error {
	return waitUntilIdle(ctx, func() time.Duration { own, _ := p.cpu(); return own })
}

// server is a started "consort dev" or "consort coordinator".
type server struct {
	*process
	dir     string // of its data
	address string // host:port for HTTP
	metrics string // host:port, if it serves them
	token   string // of the user; empty: anonymous
	client  *userapi.Client
}

// dev starts "consort dev" with its data in dir. It is open, because requests through a relay would be a guest's.
func (b *bench) dev(dir string, args ...string) (*server, error) {
	return b.serve(dir, devArguments(dir, args...)...)
}

func devArguments(dir string, more ...string) []string {
	return append([]string{"dev", "--open", "--data", dir, "--http", "127.0.0.1:0", "--sftp", "127.0.0.1:0"}, more...)
}

// operator is the token of the operator of a server started by coordinator.
const operator = "bench"

// coordinator starts "consort coordinator" with its data in dir. It publishes the examples. more are further lines of
// its configuration.
func (b *bench) coordinator(dir, hash string, more ...string) (*server, error) {
	args, err := configure(dir, hash, more...)
	if err != nil {
		return nil, err
	}
	return b.serve(dir, args...)
}

// configure writes the configuration of a coordinator, and returns the arguments that start it.
func configure(dir, hash string, more ...string) ([]string, error) {
	file := filepath.Join(dir, "coordinator.toml")
	if !slices.ContainsFunc(more, func(line string) bool { return strings.HasPrefix(line, "sftp =") }) {
		more = append(more, "sftp = '127.0.0.1:0'")
	}
	text := strings.Join(more, "\n") + fmt.Sprintf("\ndata = 'coordinator'\nhttp = '127.0.0.1:0'\n"+
		"examples = true\nanonymous = true\n[[token]]\nname = 'bench'\nsha256 = '%s'\noperator = true\n", hash)
	text += fmt.Sprintf("[[token]]\nname = '%s'\nsha256 = '%s'\n", plainUser, auth.HashToken(plainUser))
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return nil, err
	}
	return []string{"coordinator", "--config", file, "--log-level", "warn"}, nil
}

func (b *bench) serve(dir string, args ...string) (*server, error) {
	return startServer(dir, filepath.Join(b.bin, "consort"), args...)
}

// startServer starts consort, or a program that runs consort.
func startServer(dir, path string, args ...string) (*server, error) {
	var line string
	p, err := startProcess(dir, &line, path, args...)
	if err != nil {
		return nil, err
	}

	s := &server{process: p, dir: dir}
	for _, word := range strings.Fields(line) {
		if url, ok := strings.CutPrefix(word, "http=http://"); ok {
			s.address = url
		}
		if address, ok := strings.CutPrefix(word, "metrics="); ok {
			s.metrics = address
		}
	}
	if args[0] == "coordinator" {
		s.token = operator
	}
	if s.client, err = userapi.New(userapi.Config{Server: s.url(), Token: s.token}); err != nil {
		return nil, errors.Join(err, p.stop())
	}
	return s, nil
}

func (s *server) url() string { return "http://" + s.address }

// allocated returns how many bytes the program has allocated since its start.
func (s *server) allocated() (int64, error) {
	_, text, err := fasthttp.Get(nil, "http://"+s.metrics+"/metrics")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\ngo_memstats_alloc_bytes_total ")
	number, _, _ := strings.Cut(rest, "\n")
	total, err := strconv.ParseFloat(number, 64)
	return int64(total), err
}

// get reads a path with the user's token.
func (s *server) get(path string) (string, error) {
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	request.SetRequestURI(s.url() + path)
	if s.token != "" {
		request.Header.Set("Authorization", "Bearer "+s.token)
	}
	err := fasthttp.Do(request, response)
	return string(response.Body()), err
}

// submit creates a job. Fields have the form name=value.
func (s *server) submit(ctx context.Context, definition string, draft bool, fields ...string) (userapi.Ref, error) {
	job := userapi.Submission{Definition: definition, Draft: draft}
	for _, f := range fields {
		name, value, _ := strings.Cut(f, "=")
		job.Fields = append(job.Fields, userapi.Field{Name: name, Value: value})
	}
	made, err := s.client.Submit(ctx, job)
	return userapi.Ref{Definition: definition, ID: made.ID}, err
}

// waitExecuting waits until a queued job runs.
func (s *server) waitExecuting(ctx context.Context, job userapi.Ref) error {
	for ctx.Err() == nil {
		doc, err := s.get("/rest/" + job.Definition + "/" + job.ID + "?WAIT=10&PHASE=QUEUED")
		switch {
		case err != nil || strings.Contains(doc, "phase>EXECUTING<"):
			return err
		case !strings.Contains(doc, "phase>QUEUED<"):
			return fmt.Errorf("job %s does not run: %s", job.ID, doc)
		}
	}
	return ctx.Err()
}

// waitCompleted waits until a job has completed.
func (s *server) waitCompleted(ctx context.Context, job userapi.Ref) error {
	doc, err := s.client.Wait(ctx, job, userapi.WaitOptions{})
	if err != nil {
		return err
	}
	if doc.Phase != "COMPLETED" {
		return fmt.Errorf("job %s ended as %s", job.ID, doc.Phase)
	}
	return nil
}
