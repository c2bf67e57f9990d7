package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// dataModel is the part of the model for uploads and credentials. It has the user dora and her drafts for itself.
type dataModel struct {
	uploads     map[string]*modelUpload
	drafts      map[string]string // the SHA-256 of the input of each
	credentials map[string]*command.Credential
	steps       int
}

type modelUpload struct {
	createdUs int64
	sha256    string // empty until it is finished
	holds     bool   // its file, because no job has got that since
}

const (
	dataOwner  = "dora"
	uploadSize = 1000
)

// newDataModel returns the model, and the entry that has prepared the store for it.
func newDataModel(t *rapid.T, w *testStore, portals *portalsModel) (*dataModel, Entry) {
	portals.users[dataOwner] = ""
	return &dataModel{
		uploads: map[string]*modelUpload{}, drafts: map[string]string{}, credentials: map[string]*command.Credential{},
	}, applyAsModel(t, w, &command.SaveUser{Name: dataOwner, Create: true}, ok)
}

func (m *dataModel) draw(t *rapid.T, canCreateJobs bool) proto.Message {
	m.steps++
	pick := func(label string, from ...string) string { return rapid.SampledFrom(from).Draw(t, label) }
	id, file := strings.Repeat(pick("upload", "a", "b", "c"), 32), sha(pick("file", "cube", "mask"))
	createdUs := int64(1) // of an earlier upload with this id
	if u := m.uploads[id]; u != nil && rapid.IntRange(0, 5).Draw(t, "late") > 0 {
		createdUs = u.createdUs
	}
	name := pick("credential", "eso", "mast")
	save := credentialOf(name, pick("prefix", "https://a.example/", "https://b.example/"), m.steps)
	save.User = dataOwner

	begin := &command.BeginUpload{Id: id, Owner: dataOwner, Size: uploadSize}
	finish := &command.FinishUpload{Id: id, CreatedUs: createdUs, File: &command.File{Sha256: file, Size: uploadSize}}
	all := []proto.Message{
		begin, begin, finish, finish, &command.RemoveUpload{Id: id, CreatedUs: createdUs},
		save, &command.DeleteCredential{User: dataOwner, Name: name},
	}
	if canCreateJobs {
		draft := createJob(5000 + m.steps)
		draft.Owner, draft.Run = dataOwner, false
		draft.Inputs = []*command.Input{{Name: "in", Sha256: file, Size: uploadSize, Upload: fmt.Sprint("d", m.steps)}}
		all = append(all, draft)
	}
	if len(m.drafts) > 0 {
		all = append(all, &command.DeleteJobs{Ids: slices.Sorted(maps.Keys(m.drafts))[:1]})
	}
	return rapid.SampledFrom(all).Draw(t, "command")
}

func (m *dataModel) apply(body proto.Message) command.Result_Code {
	switch c := body.(type) {
	case *command.BeginUpload:
		if m.uploads[c.Id] == nil {
			m.uploads[c.Id] = new(modelUpload)
		}
	case *command.FinishUpload:
		u := m.uploads[c.Id]
		if u == nil || u.createdUs != c.CreatedUs {
			return notFound
		}
		if u.sha256 == "" {
			u.sha256, u.holds = c.File.Sha256, true
		}
	case *command.RemoveUpload:
		if u := m.uploads[c.Id]; u != nil && u.createdUs == c.CreatedUs {
			delete(m.uploads, c.Id)
		}
	case *command.CreateJob:
		m.drafts[c.Id] = c.Inputs[0].Sha256
		for _, u := range m.uploads {
			u.holds = u.holds && u.sha256 != c.Inputs[0].Sha256
		}
	case *command.DeleteJobs:
		delete(m.drafts, c.Ids[0])
	case *command.SaveCredential:
		for name, other := range m.credentials {
			if name != c.Credential.Name && slices.Equal(other.Prefixes, c.Credential.Prefixes) {
				return command.Result_INVALID
			}
		}
		m.credentials[c.Credential.Name] = c.Credential
	case *command.DeleteCredential:
		delete(m.credentials, c.Name)
	}
	return ok
}

// usedBytes returns what counts for the owner: each unfinished upload, and once each file of an upload or a draft.
func (m *dataModel) usedBytes() int64 {
	counted := map[string]bool{}
	for id, u := range m.uploads {
		if u.sha256 == "" {
			counted[id] = true
		} else if u.holds {
			counted[u.sha256] = true
		}
	}
	for _, file := range m.drafts {
		counted[file] = true
	}
	return int64(len(counted)) * uploadSize
}

// step applies a random command to the store and to the model, compares them, and returns its entry.
func (m *dataModel) step(t *rapid.T, w *testStore) Entry {
	hasLevel := w.s.Level() >= command.LevelSecondRelease
	body, want := m.draw(t, hasLevel), command.Result_REFUSED
	if hasLevel {
		want = m.apply(body)
	}
	e := applyAsModel(t, w, body, want)

	w.view(func(v *View) error {
		uploads, err := v.AllUploads()
		if err != nil || len(uploads) != len(m.uploads) {
			t.Fatalf("after %T %v: uploads %v, %v; want %d", body, body, uploads, err, len(m.uploads))
		}
		for _, u := range uploads {
			if modelled := m.uploads[u.Id]; modelled.createdUs == 0 {
				modelled.createdUs = u.CreatedUs
			} else if modelled.createdUs != u.CreatedUs || modelled.sha256 != u.Sha256 {
				t.Fatalf("after %T %v: upload %v, want %+v", body, body, u, modelled)
			}
		}
		used, err := v.Usage(dataOwner)
		if used.GetBytes() != m.usedBytes() {
			t.Fatalf("after %T %v: %d bytes are used, want %d", body, body, used.GetBytes(), m.usedBytes())
		}
		return err
	})
	stored := w.s.Accounts().User(dataOwner).GetCredentials()
	differs := func(c *command.Credential) bool { return !proto.Equal(c.Secret, m.credentials[c.Name].GetSecret()) }
	if len(stored) != len(m.credentials) || slices.ContainsFunc(stored, differs) {
		t.Fatalf("after %T %v: credentials %v, want %v", body, body, stored, m.credentials)
	}
	return e
}

// inputsOfUploads returns the sizes of the inputs that uploads count for each owner, by their keys.
func inputsOfUploads(v *View) (map[string]map[string]int64, error) {
	uploads, err := v.AllUploads()
	byOwner := map[string]map[string]int64{}
	for _, u := range uploads {
		_, counts, err := v.UploadUse(u)
		if err != nil {
			return nil, err
		}
		if byOwner[u.Owner] == nil {
			byOwner[u.Owner] = map[string]int64{}
		}
		if !u.IsFinished() {
			byOwner[u.Owner][string(keyOwnedInput(u.Owner, u.Size, u.reservation()[0].Sha256))] = u.Size
		} else if counts {
			byOwner[u.Owner][string(u.ownedKey())] = u.Size
		}
	}
	return byOwner, err
}
