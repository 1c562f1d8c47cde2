package logbuffer

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"reflect"
)

// These estimate the memory of a record and of an attribute, without their texts.
const (
	recordSize    = 300
	attributeSize = 40
)

// Logger returns a logger whose records wait in b for the handler of out.
func (b *Buffer) Logger(out *slog.Logger) *slog.Logger {
	return slog.New(handler{buffer: b, out: out.Handler()})
}

// Of returns the Buffer in which a logger's records wait, or nil if there is none.
func Of(logger *slog.Logger) *Buffer {
	h, _ := logger.Handler().(handler)
	return h.buffer
}

// A handler passes each record on to out as one line of its Buffer.
type handler struct {
	buffer *Buffer
	out    slog.Handler
}

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.out.Enabled(ctx, level)
}

func (h handler) WithAttrs(attributes []slog.Attr) slog.Handler {
	return handler{buffer: h.buffer, out: h.out.WithAttrs(attributes)}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{buffer: h.buffer, out: h.out.WithGroup(name)}
}

// Handle never waits and never fails.
func (h handler) Handle(ctx context.Context, record slog.Record) error {
	kept := slog.NewRecord(record.Time, record.Level, record.Message, record.PC)
	size := recordSize + len(record.Message)
	for attribute := range record.Attrs {
		attribute.Value = detach(attribute.Value)
		kept.AddAttrs(attribute)
		size += attributeSize + len(attribute.Key) + len(attribute.Value.String())
	}
	h.buffer.Add(size, func() error { return h.out.Handle(ctx, kept) })
	return nil
}

// detach returns a value that stays the same if the caller changes the original after logging it.
func detach(value slog.Value) slog.Value {
	value = value.Resolve()
	switch value.Kind() {
	case slog.KindGroup:
		var group []slog.Attr
		for _, attribute := range value.Group() {
			group = append(group, slog.Attr{Key: attribute.Key, Value: detach(attribute.Value)})
		}
		return slog.GroupValue(group...)
	case slog.KindAny:
		return slog.AnyValue(shallowCopy(value.Any()))
	}
	return value
}

// shallowCopy copies a slice or a map, and turns a pointer into text. Errors and addresses do not change, and a handler
// may look at their types, so they stay as they are.
func shallowCopy(value any) any {
	switch value.(type) {
	case error, net.Addr:
		return value
	}
	original := reflect.ValueOf(value)
	if !original.IsValid() || original.IsZero() {
		return value
	}
	switch original.Kind() {
	case reflect.Slice:
		return reflect.AppendSlice(reflect.MakeSlice(original.Type(), 0, original.Len()), original).Interface()
	case reflect.Map:
		copied := reflect.MakeMap(original.Type())
		for key, element := range original.Seq2() {
			copied.SetMapIndex(key, element)
		}
		return copied.Interface()
	case reflect.Pointer:
		return fmt.Sprintf("%+v", value)
	}
	return value
}
