package sweeps

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"consort/coordinator/command"
)

// A plan is written and read row by row, because its JSON can be several times larger than the plan in memory.

func (s *Service) storePlan(ctx context.Context, p *plan) (*command.File, error) {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(p.write(w))
	}()
	stored, err := s.cfg.Files.Put(ctx, r, maxPlanSize)
	r.Close()
	if <-written; err != nil {
		return nil, fmt.Errorf("store the file with a sweep's rows and values: %w", err)
	}
	return &command.File{Sha256: stored.SHA256, Size: stored.Size}, nil
}

func (p *plan) write(to io.Writer) error {
	rest := *p
	rest.Rows = nil
	head, err := json.Marshal(&rest)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(to, 64<<10) // it keeps its first error
	w.Write(head[:len(head)-1])
	w.WriteString(`,"rows":[`)
	rows := json.NewEncoder(w)
	for i := range p.Rows {
		if i > 0 {
			w.WriteByte(',')
		}
		if err := rows.Encode(&p.Rows[i]); err != nil {
			return err
		}
	}
	w.WriteString("]}")
	return w.Flush()
}

func (s *Service) readPlan(file *command.File) (*plan, error) {
	f, err := s.cfg.Files.Open(file.Sha256)
	if err != nil {
		return nil, fmt.Errorf("open the file with a sweep's rows and values: %w", err)
	}
	defer f.Close()
	p := new(plan)
	if err := p.read(bufio.NewReaderSize(f, 64<<10)); err != nil {
		return nil, fmt.Errorf("read the file with a sweep's rows and values: %w", err)
	}
	if p.Format != planFormat {
		return nil, fmt.Errorf("the file with a sweep's rows and values has format %d, but this program reads "+
			"only format %d", p.Format, planFormat)
	}
	return p, nil
}

func (p *plan) read(r io.Reader) error {
	d := json.NewDecoder(r)
	_, err := d.Token()
	for err == nil && d.More() {
		err = p.readField(d)
	}
	if err == nil {
		_, err = d.Token()
	}
	if err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF { // damage can show at the end of the file
		return errors.Join(errors.New("the file has unexpected data after its last field"), err)
	}
	return nil
}

func (p *plan) readField(d *json.Decoder) error {
	name, err := d.Token()
	switch {
	case err != nil:
		return err
	case name == "rows":
		return p.readRows(d)
	case name == "folders":
		return d.Decode(&p.Folders)
	}
	var value json.RawMessage
	if err := d.Decode(&value); err != nil {
		return err
	}
	return json.Unmarshal(fmt.Appendf(nil, "{%q:%s}", name, value), p)
}

func (p *plan) readRows(d *json.Decoder) error {
	_, err := d.Token()
	for shared := (sharedChanges{}); err == nil && d.More(); {
		var r planRow
		err = d.Decode(&r)
		r.Changes, r.Settings = shared.of(r.Changes), shared.of(r.Settings)
		p.Rows = append(p.Rows, r)
	}
	if err == nil {
		_, err = d.Token()
	}
	return err
}

// sharedChanges lets rows with equal changes use one map. A retry gives the same ones to all its rows.
type sharedChanges map[[sha256.Size]byte]map[string][]string

func (s sharedChanges) of(changes map[string][]string) map[string][]string {
	if len(changes) == 0 {
		return nil
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%q", changes))
	if s[key] == nil {
		s[key] = changes
	}
	return s[key]
}
