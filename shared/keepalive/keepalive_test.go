package keepalive

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// unanswered reads the connection, as SSH does, and never finds an answer.
type unanswered struct{ io.Reader }

func (u unanswered) SendRequest(string, bool, []byte) (bool, []byte, error) {
	_, err := io.Copy(io.Discard, u)
	return false, nil, err
}

func TestDataIsSignOfLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		conn, begun := &Conn{Conn: near}, time.Now()
		go func() {
			for range 10 {
				time.Sleep(10 * time.Second)
				_, _ = far.Write([]byte("x"))
			}
		}()
		conn.Watch(t.Context(), unanswered{conn}, 10*time.Second)
		if took := time.Since(begun); took < 120*time.Second || took > 125*time.Second {
			t.Errorf("closed after %v, want 20 s after the last byte at 100 s", took)
		}
	})
}
