package jobs

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"io"

	"consort/coordinator/command"
)

// The values of each secret parameter are in an encrypted file of the content store. The job refers to this file
// until it ends. The values are in no command, so that neither the log nor a snapshot or backup of the state contains
// them.
const (
	maxSecret  = 1 << 20 // bytes of such a file; JSON can need six bytes for one
	secretStep = 256     // sizes are multiples of it, because the state has them, and they would show the length of the values
)

// Keys are the keys that all nodes of a cluster share, 32 bytes each.
type Keys struct {
	Secrets  []byte // encrypts the values of secret parameters
	Requests []byte // makes the hashes by which repeated requests are recognised
	Results  []byte // makes the keys in the addresses of shared results

	FormerSecrets [][]byte // were Secrets before the keys were replaced; they only decrypt
}

func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// encryptSecrets replaces the values of each secret parameter by a file.
func (s *Service) encryptSecrets(ctx context.Context, parameters []*command.Parameter) ([]*command.Parameter, error) {
	encrypted := make([]*command.Parameter, len(parameters))
	for i, p := range parameters {
		encrypted[i] = p
		if !p.Secret {
			continue
		}
		file, err := s.Encrypt(ctx, p)
		if err != nil {
			return nil, fmt.Errorf("store secret parameter %s: %w", p.Name, err)
		}
		encrypted[i] = file
	}
	return encrypted, nil
}

// Encrypt stores the values of a parameter in an encrypted file, and returns the secret parameter that names the file.
func (s *Service) Encrypt(ctx context.Context, p *command.Parameter) (*command.Parameter, error) {
	aead, err := newCipher(s.cfg.Keys.Secrets)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(p.Values)
	if err != nil {
		return nil, err
	}
	text = append(text, bytes.Repeat([]byte(" "), secretStep-len(text)%secretStep)...)
	blob, err := s.cfg.Files.Put(ctx, bytes.NewReader(aead.Seal(nil, nil, text, []byte(p.Name))), maxSecret)
	if err != nil {
		return nil, err
	}
	return &command.Parameter{Name: p.Name, Secret: true, Sha256: blob.SHA256, Size: blob.Size}, nil
}

// SecretValues reads the values of a secret parameter.
func (s *Service) SecretValues(p *command.Parameter) ([]string, error) {
	f, err := s.cfg.Files.Open(p.Sha256)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxSecret))
	if err != nil {
		return nil, err
	}
	text, err := s.decrypt(data, p.Name)
	if err != nil {
		return nil, fmt.Errorf("the file with the secret is damaged, or pki/cluster.key belongs to another cluster: %w", err)
	}
	var values []string
	return values, json.Unmarshal(text, &values)
}

func (s *Service) decrypt(data []byte, name string) (text []byte, err error) {
	for _, key := range append([][]byte{s.cfg.Keys.Secrets}, s.cfg.Keys.FormerSecrets...) {
		var aead cipher.AEAD
		if aead, err = newCipher(key); err != nil {
			return nil, err
		}
		if text, err = aead.Open(nil, nil, data, []byte(name)); err == nil {
			break
		}
	}
	return text, err
}

// GivenSecrets returns the names of the secret parameters that have a value.
func (j *Job) GivenSecrets() []string {
	var names []string
	for _, p := range j.Spec.Parameters {
		if p.Secret {
			names = append(names, p.Name)
		}
	}
	return names
}
