package jobs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/meter"
)

// The parameters of a job must fit into a command. If their values are too large together, the largest of them are
// stored in one file of the content store. The job refers to this file as an input, under a name that no input can
// have. Only the functions here know about it: all others see the parameters.
const (
	largeValuesName = "*"
	maxInline       = 24 << 10 // bytes of all values in a command
	maxLargeValues  = 8 << 20  // bytes of the file; JSON may escape every byte of a value
)

// moveLargeValues moves the largest values into a file, until the rest is small. It returns the remaining parameters
// and the input for the file, nil if nothing was moved.
func (s *Service) moveLargeValues(
	ctx context.Context, parameters []*command.Parameter,
) ([]*command.Parameter, *command.Input, error) {
	total := sizeOfAll(parameters)
	if total <= maxInline {
		return parameters, nil, nil
	}
	bySize := slices.Clone(parameters)
	slices.SortStableFunc(bySize, func(a, b *command.Parameter) int { return cmp.Compare(sizeOf(b), sizeOf(a)) })
	moved := map[string][]string{}
	for _, p := range bySize {
		if total <= maxInline/2 {
			break
		}
		if p.Secret { // its values are in a file of their own
			continue
		}
		moved[p.Name] = p.Values
		total -= sizeOf(p)
	}
	data, err := json.Marshal(moved) // sorted by name, so that the same values give the same file
	if err != nil {
		return nil, nil, fmt.Errorf("encode large parameters: %w", err)
	}
	blob, err := s.cfg.Files.Put(ctx, bytes.NewReader(data), maxLargeValues)
	if err != nil {
		return nil, nil, fmt.Errorf("store large parameters: %w", err)
	}
	rest := slices.DeleteFunc(slices.Clone(parameters), func(p *command.Parameter) bool { return moved[p.Name] != nil })
	return rest, &command.Input{
		Name: largeValuesName, Source: command.Input_PARAMETERS, Sha256: blob.SHA256, Size: blob.Size, ContentType: "application/json",
	}, nil
}

func sizeOf(p *command.Parameter) int {
	n := len(p.Name) + len(p.Sha256) + 16
	for _, v := range p.Values {
		n += len(v) + 4
	}
	return n
}

func sizeOfAll(parameters []*command.Parameter) int {
	total := 0
	for _, p := range parameters {
		total += sizeOf(p)
	}
	return total
}

// Spec reads what a job was asked to do, with all values of its parameters.
func (s *Service) Spec(v *state.View, id string) (*state.Spec, error) {
	spec, err := v.Spec(id)
	if err != nil {
		return nil, err
	}
	return s.withLargeValues(nil, spec, id)
}

// lacksMemory is the error of a job that is not read, because the request must first take so many bytes. It cannot wait
// for them while a view is open.
type lacksMemory int

func (lacksMemory) Error() string {
	return "the server needs more memory to read the job's parameter values"
}

// memoryToShow returns the memory for values of some size, with their escaped copies in an answer.
func memoryToShow(bytes int) int { return min(12*bytes, 16<<20) }

func (s *Service) withLargeValues(counted *meter.Meter, spec *state.Spec, id string) (*state.Spec, error) {
	i := slices.IndexFunc(spec.Inputs, isLargeValues)
	if i < 0 {
		return spec, nil
	}
	if need := memoryToShow(int(spec.Inputs[i].Size)); !counted.Holds(need) {
		return nil, lacksMemory(need)
	}
	f, err := s.cfg.Files.Open(spec.Inputs[i].Sha256)
	if err != nil {
		return nil, fmt.Errorf("open large parameters of job %s: %w", id, err)
	}
	defer f.Close()
	var moved map[string][]string
	data, err := io.ReadAll(io.LimitReader(f, maxLargeValues))
	if err == nil {
		err = json.Unmarshal(data, &moved)
	}
	if err != nil {
		return nil, fmt.Errorf("read large parameters of job %s: %w", id, err)
	}
	spec.Inputs = slices.Delete(spec.Inputs, i, i+1)
	for name, values := range moved {
		spec.Parameters = append(spec.Parameters, &command.Parameter{Name: name, Values: values})
	}
	slices.SortFunc(spec.Parameters, func(a, b *command.Parameter) int { return cmp.Compare(a.Name, b.Name) })
	return spec, nil
}

func isLargeValues(in *command.Input) bool { return in.Source == command.Input_PARAMETERS }

// setParameters adds changed parameters to the command that updates a job. As long as no values are in a file, the
// command has only the changed ones, so that simultaneous changes of different parameters do not undo each other.
// Otherwise it has all of them, because any change can move other values into the file or out of it.
func (s *Service) setParameters(ctx context.Context, have, set []*command.Parameter, body *command.UpdateJob) error {
	all := slices.DeleteFunc(slices.Clone(have), func(p *command.Parameter) bool {
		return slices.ContainsFunc(set, func(q *command.Parameter) bool { return q.Name == p.Name })
	})
	all = append(all, set...)
	if sizeOfAll(have) <= maxInline && sizeOfAll(all) <= maxInline {
		body.SetParameters = set
		return nil
	}
	rest, folded, err := s.moveLargeValues(ctx, all)
	if err != nil {
		return err
	}
	body.Unset = []string{largeValuesName}
	if folded == nil {
		body.SetParameters = rest
		return nil
	}
	for _, p := range all {
		if !slices.Contains(rest, p) {
			body.Unset = append(body.Unset, p.Name)
		}
	}
	body.SetParameters = rest
	body.SetInputs = append(body.SetInputs, folded)
	return nil
}
