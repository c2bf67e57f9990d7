package filestore

import (
	"errors"
	"time"

	"consort/coordinator/content"
)

// noResumeFor is how long downloads of a file cannot be resumed after one has sent damaged bytes.
const noResumeFor = time.Hour

// Open is Store.Open. It notices if the reader finds damage.
func (s *Service) Open(sum string) (*content.Reader, error) {
	f, err := s.Store.Open(sum)
	if err != nil {
		return nil, err
	}
	return content.NewReader(watched{f, func() { s.brokenOff.Add(sum, noResumeFor) }}, f.Size()), nil
}

// BrokeOff reports whether a client may have a damaged part of a file. Programs like wget would ask for the rest, get it
// from an intact copy, and report success.
func (s *Service) BrokeOff(sum string) bool { return s.brokenOff.Has(sum) }

type watched struct {
	content.Source
	damaged func()
}

func (w watched) ReadAt(p []byte, offset int64) (int, error) {
	n, err := w.Source.ReadAt(p, offset)
	if errors.Is(err, content.ErrCorrupt) {
		w.damaged()
	}
	return n, err
}
