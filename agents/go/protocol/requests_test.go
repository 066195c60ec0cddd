package protocol

import "testing"

func TestRequestsAreUnknownWithoutCounter(t *testing.T) {
	var counter *RequestCounter
	if got := counter.requests(); got != nil {
		t.Fatalf("got %+v without a counter", got)
	}
	counter = &RequestCounter{}
	counter.CountRead()
	counter.CountRead()
	counter.CountWrite()
	if got := *counter.requests(); got != (Requests{Total: 3, Reads: 2}) {
		t.Fatalf("got %+v", got)
	}
}
