package peer

import (
	"context"
	"encoding/json"
	"fmt"
)

// CallJSON is Call with request and answer as JSON. Unknown fields are ignored: the nodes may have different versions.
func CallJSON[A any](ctx context.Context, p *Port, addr, name string, request any) (answer A, err error) {
	data, err := json.Marshal(request)
	if err != nil {
		return answer, fmt.Errorf("encode call %s: %w", name, err)
	}
	if data, err = p.Call(ctx, addr, name, data); err != nil {
		return answer, err
	}
	if err := json.Unmarshal(data, &answer); err != nil {
		return answer, fmt.Errorf("read the answer to call %s: %w", name, err)
	}
	return answer, nil
}

// JSONHandler returns the Handler for calls by CallJSON.
func JSONHandler[Q, A any](f func(ctx context.Context, caller string, request Q) (A, error)) Handler {
	return func(ctx context.Context, caller string, data []byte) ([]byte, error) {
		var request Q
		if err := json.Unmarshal(data, &request); err != nil {
			return nil, fmt.Errorf("read a call: %w", err)
		}
		answer, err := f(ctx, caller, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(answer)
	}
}
