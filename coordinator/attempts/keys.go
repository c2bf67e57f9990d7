package attempts

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/redact"
)

// removeKeys removes the keys in the URLs of a job from what its site reports, because all readers of the job see that.
func (s *Service) removeKeys(ctx context.Context, job string, report proto.Message) error {
	texts := textsOf(report)
	if len(texts) == 0 {
		return nil
	}
	var keys redact.Secrets
	err := s.read(ctx, func(v *state.View) error {
		spec, err := v.Spec(job)
		for _, in := range spec.GetInputs() {
			keys.AddKeys(in.Url)
		}
		return err
	})
	if err != nil && !errors.Is(err, command.ErrNotFound) { // the state decides on reports about jobs that are gone
		return err
	}
	for _, text := range texts {
		*text = keys.Remove(*text)
	}
	return nil
}

// textsOf returns the messages and notes of a report that are not empty.
func textsOf(report proto.Message) (texts []*string) {
	switch r := report.(type) {
	case *command.FailAttempt:
		texts = append(texts, &r.Message)
	case *command.ReturnLease:
		texts = append(texts, &r.Reason)
	}
	if r, ok := report.(interface{ GetFacts() *command.Facts }); ok && r.GetFacts() != nil {
		f := r.GetFacts()
		texts = append(texts, &f.Reason)
		for i := range f.Notes {
			texts = append(texts, &f.Notes[i])
		}
	}
	return slices.DeleteFunc(texts, func(text *string) bool { return *text == "" })
}
