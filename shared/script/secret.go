package script

import (
	"crypto/rand"
	"encoding/base64"
	"strings"

	"consort/shared/userkey"
)

// MaxSecret is the greatest size of Secret.Value, in bytes. The text of a Secret must fit into a parameter.
const MaxSecret = 32 << 10

// SecretAdvice says how the job of a script with a secret is repeated.
const SecretAdvice = "a script's secret can be signed only on its owner's machine, so repeat the consort run " +
	"--secret command"

const secretPrefix = "signed-secret"

// Secret is the content of a script's secret parameter. The salt and the signature are encrypted and deleted with the
// value. Nothing else depends on the value, so no digest, request or stored signature can confirm a guess.
type Secret struct {
	Value           string
	salt, signature string
}

// Scope is the version of a script for which a signature is valid.
type Scope struct{ Federation, Owner, Digest string }

// SignSecret signs the name and the value of an environment variable.
func SignSecret(key *userkey.Key, scope Scope, name, value string) Secret {
	s := Secret{Value: value, salt: rand.Text()}
	s.signature = key.Sign(s.message(scope, name))
	return s
}

func (s Secret) message(scope Scope, name string) userkey.Message {
	return userkey.OfSecret(scope.Federation, scope.Owner, scope.Digest, s.salt, name, s.Value)
}

// IsSigned reports whether a public key has signed the value for the variable with this name.
func (s Secret) IsSigned(public string, scope Scope, name string) bool {
	return s.message(scope, name).IsSigned(public, s.signature)
}

// Text returns the value of the parameter.
func (s Secret) Text() string {
	return strings.Join([]string{secretPrefix, s.salt, s.signature, base64.RawURLEncoding.EncodeToString([]byte(s.Value))}, ".")
}

// ParseSecret reads the values of a parameter, which must be one Text. It does not check the signature.
func ParseSecret(values []string) (_ Secret, ok bool) {
	if len(values) != 1 {
		return Secret{}, false
	}
	parts := strings.SplitN(values[0], ".", 4)
	if len(parts) != 4 || parts[0] != secretPrefix {
		return Secret{}, false
	}
	value, err := base64.RawURLEncoding.DecodeString(parts[3])
	return Secret{Value: string(value), salt: parts[1], signature: parts[2]}, err == nil
}
