package definitions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/packages"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/userkey"
)

// AllowScripts returns an error unless p may upload scripts. Call it before the files are read.
func (s *Service) AllowScripts(p auth.Principal) error { return s.guard.AllowScripts(p) }

// Unsaved returns the version that a script of p would be, for a check before its upload.
func (s *Service) Unsaved(ctx context.Context, p auth.Principal, d *definition.Definition) (*Published, error) {
	if !d.IsPrivate() {
		return nil, fmt.Errorf("%w: the definition has no table [script]", command.ErrInvalid)
	}
	if err := s.checkLevel(ctx, d); err != nil {
		return nil, err
	}
	d.Name = ids.ScriptName(p.Owner(), d.Name)
	return &Published{Definition: d, Record: &state.Definition{Name: d.Name, Version: d.Version, Key: d.Key}}, nil
}

// UploadScript stores a version of a script, or finds the one with its digest. p has passed AllowScripts, and has sent
// its folder and its packages.
func (s *Service) UploadScript(ctx context.Context, p auth.Principal, b *definition.Bundle) (*Published, error) {
	if _, err := s.Unsaved(ctx, p, b.Definition); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.log.WaitRead(ctx), s.checkSource(p, b)); err != nil { // another node may have taken the files
		return nil, err
	}
	parts, err := s.holdFolder(ctx, p, b)
	if err == nil {
		err = s.publish(ctx, p.Command(&command.PublishDefinition{Folder: parts}), b, nil)
	}
	if err != nil {
		return nil, err
	}
	known, err := s.scriptWithDigest(ctx, b.Definition.Name, b.Digest)
	if err != nil {
		return nil, err
	}
	return s.parseRecord(known, nil)
}

// checkSource refuses files that exceed the quota, before they are stored.
func (s *Service) checkSource(p auth.Principal, b *definition.Bundle) error {
	return s.checkLimit(p, func(v *state.View, _ *state.Usage) (added int64, _ error) {
		for _, f := range b.Files {
			if isCounted, err := v.OwnsInput(p.Owner(), f.Size, f.SHA256); err != nil || !isCounted {
				added += f.Size
			}
		}
		return added, nil
	})
}

// VersionWithDigest returns another version of a script that Find has returned.
func (s *Service) VersionWithDigest(ctx context.Context, found *Published, digest string) (*Published, error) {
	if !ids.ValidSHA256(digest) {
		return nil, fmt.Errorf("%w: a digest has 64 hexadecimal digits", command.ErrInvalid)
	}

	record, err := s.scriptWithDigest(ctx, found.Record.Name, digest)
	if errors.Is(err, state.ErrNotFound) {
		return nil, fmt.Errorf("%w: no script has the digest %s", ErrNotFound, digest)
	}
	if err != nil {
		return nil, err
	}
	return s.Get(record.Name + "@" + record.Version)
}

func (s *Service) scriptWithDigest(ctx context.Context, name, digest string) (found *state.Definition, err error) {
	if err := s.log.WaitRead(ctx); err != nil {
		return nil, err
	}
	err = s.state.View(func(v *state.View) error {
		found, err = v.ScriptWithDigest(name, digest)
		return err
	})
	return found, err
}

// holdFolder makes p hold the files of a script. After an edit, most parts are held already.
func (s *Service) holdFolder(ctx context.Context, p auth.Principal, b *definition.Bundle) ([]*command.FolderPart, error) {
	if b.Definition.Script != nil {
		if err := meter.From(ctx).Take(script.FolderMemory(b.File(definition.FolderFile).Size)); err != nil {
			return nil, err
		}
	}
	folder, err := script.FolderOf(b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	contents := folder.Contents()
	lists := make([]filelist.List, state.FolderParts(len(contents)))
	for _, f := range contents {
		i := state.PartOf(f.SHA256, len(lists))
		lists[i] = append(lists[i], f)
	}

	var parts []*command.FolderPart
	var holds []*command.HoldPackages
	err = s.state.View(func(v *state.View) (err error) {
		for i := 0; i < len(lists) && err == nil; i++ {
			hold := &command.HoldPackages{Lock: lists[i].Hash(), OfFolder: true}
			if parts = append(parts, &command.FolderPart{Set: hold.Lock, Files: int32(len(lists[i]))}); !v.IsSetInUse(p.Owner(), hold.Lock) {
				holds = append(holds, hold)
				hold.Files, err = ownFiles(v, p.Owner(), lists[i])
			}
		}
		return err
	})
	for i := 0; i < len(holds) && err == nil; i++ {
		err = s.hold(ctx, p.Owner(), holds[i])
	}
	return parts, err
}

// ownFiles fails unless all files are inputs or results of an owner. To know a hash is not enough.
func ownFiles(v *state.View, owner string, list filelist.List) (all []*command.File, _ error) {
	for _, f := range list {
		if isOwn, err := v.OwnsFile(owner, f.Size, f.SHA256); !isOwn {
			return nil, cmp.Or(err, fmt.Errorf("%w: the file %.200q was not uploaded, or has changed or expired; "+
				"run the script again",
				command.ErrInvalid, f.Path))
		}
		all = append(all, &command.File{Sha256: f.SHA256, Size: f.Size})
	}
	return all, nil
}

// SignScript stores signatures for name@version.
func (s *Service) SignScript(ctx context.Context, p auth.Principal, ref string, all []userapi.SignedRequest) error {
	found, err := s.Find(p, ref)
	if err != nil {
		return err
	}
	d, federation := found.Record, s.federation()
	for some := range slices.Chunk(all, state.SignaturesAtOnce) {
		body := &command.SignScript{Name: d.Name, Version: d.Version}
		for _, r := range some {
			if !userkey.OfRequest(federation, p.Owner(), d.Digest, r.SHA256).IsSigned(d.Key, r.Signature) {
				return fmt.Errorf("%w: a signature was not made with the script's key", command.ErrInvalid)
			}
			body.Requests = append(body.Requests, &command.SignScript_Request{Sha256: r.SHA256, Signature: r.Signature})
		}
		if _, err := command.Do(ctx, s.log, p.Command(body)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) federation() (id string) {
	_ = s.state.View(func(v *state.View) error { // without the id, no signature is valid
		id, _ = v.Cluster()
		return nil
	})
	return id
}

// addSignature gives a command the key of a script, or the signature of an author.
func (s *Service) addSignature(body *command.PublishDefinition, b *definition.Bundle) error {
	switch d := b.Definition; {
	case d.IsPrivate() && len(body.Folder) == 0:
		return fmt.Errorf("%w: a definition with [script] or [reproduction] cannot be published; to publish a "+
			"script, use: consort definition init NAME --from SCRIPT", ErrRefused)
	case d.IsPrivate():
		body.Key = d.Key
	case d.Key == "":
	case !userkey.OfCode(s.federation(), b.Digest, body.Draft).IsSigned(d.Key, b.Signature):
		return fmt.Errorf("%w: the signature does not match the author's key and the definition's files", ErrRefused)
	default:
		body.Key, body.Signature = d.Key, b.Signature
	}
	return nil
}

// makeRoomFor limits the parsed scripts, of which each edit adds one. The caller holds mu.
func (s *Service) makeRoomFor(record *state.Definition) {
	const each, perByte, most = 4 << 10, 4, 64 << 20
	if s.scriptBytes > most {
		maps.DeleteFunc(s.parsed, func(_ string, d *definition.Definition) bool { return d.IsPrivate() })
		s.schemas.Clear() // its keys would keep these definitions in memory
		s.scriptBytes = 0
	}
	for _, f := range record.Files {
		if f.Path == definition.MainFile || f.Path == packages.LockFile {
			s.scriptBytes += each + perByte*f.Size
		}
	}
}
