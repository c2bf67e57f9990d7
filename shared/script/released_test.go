package script

import "testing"

// TestSecretOfRelease reads a secret that the fourth release has signed, with the key whose seed has only zeros. Waiting
// jobs and stored sweeps keep such a text, and agents of that release must be able to read the texts of newer clients.
func TestSecretOfRelease(t *testing.T) {
	const (
		public = "ed25519:O2onvM62pC1io6jQKm8Nc2UyFXcd4kOmOsBIoYtZ2ik"
		text   = "signed-secret.P5EMJITJ4F2PSXFK7J5IHSWRDJ." +
			"51deZdgsHRrNumLDSr3Spps7haJRvRJVgYmdC-SS-A8rz1ikREz6nEGY7vk7kKvcS6lFLBoQwsztDzmzV358Cw.aHVzaC41IMK1bT8"
		value = "hush.5 µm?"
	)
	scope := Scope{
		Federation: "https://consort.example",
		Owner:      "ada",
		Digest:     "ca60d2b8c624afc5f8649fb129a82942a07fb5fb61d5c2c888211633c2c6e362",
	}

	secret, ok := ParseSecret([]string{text})
	if !ok || secret.Value != value {
		t.Fatalf("got the value %q (readable: %t), want %q", secret.Value, ok, value)
	}
	if !secret.IsSigned(public, scope, "ARCHIVE_TOKEN") {
		t.Error("the signature is refused, want it accepted; the signed message must stay as it was released")
	}
	if got := secret.Text(); got != text {
		t.Errorf("written again: got %s, want %s", got, text)
	}
}
