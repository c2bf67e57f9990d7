package receive

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/history"
	"consort/shared/definition"
	"consort/shared/delivery"
)

// The file of ">table.dat" is a result like the others, but package delivery must not rename or replace it.

// cutStdout takes that result out of a job's outputs. It stays among them if the file is gone and nobody has it open.
func (o *Origin) cutStdout(d *delivery.Delivery, out *Outputs) *delivery.File {
	if o.Stdout == "" || o.Stream == nil && delivery.IsGone(o.Local(o.Stdout)) {
		return nil
	}
	if p := relative(d.Dir, o.Local(o.Stdout)); filepath.IsLocal(p) {
		d.Others = append(d.Others, p)
	}

	stored := o.Stored(o.Stdout)
	i := slices.IndexFunc(out.Files, func(f *delivery.File) bool { return f.Path == stored })
	if i < 0 {
		return nil
	}
	printed := out.Files[i]
	out.Files = slices.Delete(slices.Clone(out.Files), i, i+1)
	return printed
}

// takeStdout completes the file, and records it if it holds exactly the result.
func (o *Origin) takeStdout(ctx context.Context, d *delivery.Delivery, printed *delivery.File) error {
	if o.Stream != nil && o.Stream.Written.SHA256() != printed.SHA256 && !o.Stream.IsShared() {
		if err := o.fillStream(d, printed); err != nil {
			return err
		}
	}

	local := o.Local(o.Stdout)
	switch {
	case o.Stream == nil && o.Step.IsDelivered:
	case delivery.Hash(ctx, local) == printed.SHA256:
		source := printed.Source.(Source)
		o.Step.Stdout = o.Stdout
		o.Step.Add(local, history.Output{
			Content: history.Content{SHA256: printed.SHA256, Size: printed.Size}, Job: source.Job, Result: source.Name(),
			Grant: o.grantFor(printed, delivery.Written, local, o.Products.Files[local]),
		})
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case o.Stream == nil:
		o.LacksStdout = true
	default: // another process has written to the file, so to repeat the command would not restore it
		o.Step.Stdout = ""
		o.SharesStdout = true
	}
	return nil
}

// fillStream keeps the log in the file until the whole result has arrived and has been checked.
func (o *Origin) fillStream(d *delivery.Delivery, printed *delivery.File) error {
	staging, err := os.MkdirTemp(filepath.Dir(o.Stream.Path), definition.ReservedDir+"-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging)

	printed.Staged = "stdout"
	if err := d.Fetch(staging, []*delivery.File{printed}); err != nil {
		return err
	}
	return o.Stream.Replace(filepath.Join(staging, printed.Staged))
}
