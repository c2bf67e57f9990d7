package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/script"
)

var errUnsigned = fmt.Errorf("%w: a script runs only with the values and files that its owner has signed; to "+
	"change them, use consort run", command.ErrInvalid)

// checkSigned refuses a job of a script that no site would run. A version that is not stored yet has no signatures.
func (s *Service) checkSigned(ctx context.Context, published *definitions.Published, r Request, c *checked) error {
	d := published.Definition
	if !d.IsPrivate() || published.Record.Digest == "" {
		return nil
	}
	if len(published.Record.Folder) == 0 {
		return fmt.Errorf("%w: %s", command.ErrInvalid, state.ScriptExpired)
	}
	if err := s.checkFirstInPlace(ctx, d, r); err != nil {
		return err
	}
	for name, given := range inputReferences(d, r.Parameters) {
		in := d.Input(name)
		isOther := func(ref definition.Reference) bool {
			_, repeated, _, _ := ref.JobResult()
			return ref.Ref != in.Default && repeated != in.Name
		}
		if isOfRow := in.Default == "" && r.Late; d.Reproduction == nil && !isOfRow && !in.InWorkFolder() &&
			slices.ContainsFunc(given, isOther) {
			return errUnsigned
		}
	}

	for _, p := range c.parameters {
		if _, isSigned := script.ParseSecret(p.Values); p.Secret && d.Script != nil && !isSigned {
			return fmt.Errorf("%w: %s", command.ErrInvalid, script.SecretAdvice)
		}
	}

	request := script.Request(d, shape.Parameters(c.parameters), shape.Inputs(c.inputs))
	find := func(v *state.View) error {
		_, err := v.ScriptSignature(published.Record, request)
		if errors.Is(err, state.ErrNotFound) {
			return errUnsigned
		}
		return err
	}
	if s.cfg.State.View(find) == nil { // a sweep asks for each row, so this does not wait for the leader
		return nil
	}
	return s.view(ctx, find)
}

// withoutSalts returns the parameters of a request with the bare values of a script's secrets. A client that repeats a
// command signs the same values with new salts.
func withoutSalts(parameters map[string][]string) map[string][]string {
	bare := maps.Clone(parameters)
	for name, values := range parameters {
		if secret, ok := script.ParseSecret(values); ok {
			bare[name] = []string{script.Secret{Value: secret.Value}.Text()}
		}
	}
	return bare
}

// RequestHash returns the hash of the request that the job's site signs. It also covers what is hidden from the job's
// reader, so it is only for comparing.
func (j *Job) RequestHash(code *state.Definition) string {
	return shape.Request(j.Job, j.wholeSpec, code).RequestHash()
}
