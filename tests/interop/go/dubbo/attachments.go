package main

import (
	"context"
	"maps"

	"dubbo.apache.org/dubbo-go/v3/common/extension"
	"dubbo.apache.org/dubbo-go/v3/filter"
	"dubbo.apache.org/dubbo-go/v3/protocol"
)

// attachmentFilter is the name of the filter in the framework.
const attachmentFilter = "peer-attachments"

// accompanied holds the attachments of one call. It is passed in the context, because the client API has
// no other way.
type callAttachments struct {
	there map[string]any
	back  map[string]any
}

type callAttachmentsKey struct{}

// attaching is a filter that adds these attachments to the call and stores those of the response.
type attachmentAdder struct{}

func init() {
	extension.SetFilter(attachmentFilter, func() filter.Filter { return attachmentAdder{} })
}

func (attachmentAdder) Invoke(ctx context.Context, invoker protocol.Invoker, call protocol.Invocation) protocol.Result {
	with, is := ctx.Value(callAttachmentsKey{}).(*callAttachments)
	if !is {
		return invoker.Invoke(ctx, call)
	}
	for key, value := range with.there {
		call.SetAttachment(key, value)
	}
	result := invoker.Invoke(ctx, call)
	with.back = maps.Clone(result.Attachments())
	return result
}

func (attachmentAdder) OnResponse(
	_ context.Context, result protocol.Result, _ protocol.Invoker, _ protocol.Invocation,
) protocol.Result {
	return result
}
