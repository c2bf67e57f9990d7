package peer

import (
	"context"
	"fmt"
	"net"
)

// StreamHandler serves one connection, which is closed when it returns. caller is the verified id of the calling node;
// it is empty for JoinProtocol. ctx ends when the port is closed.
type StreamHandler func(ctx context.Context, caller string, c net.Conn)

// HandleStreams sets the handler for connections of a protocol, such as "consort-gossip/1".
func (p *Port) HandleStreams(protocol string, h StreamHandler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.streams[protocol] = h
}

func (p *Port) streamHandler(protocol string) StreamHandler {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.streams[protocol]
}

// OpenStream connects to the handler of a protocol at another node. ctx limits only the opening. The error is
// ErrUnreachable.
func (p *Port) OpenStream(ctx context.Context, addr, protocol string) (net.Conn, error) {
	c, err := p.dial(ctx, addr, protocol)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return c, nil
}
