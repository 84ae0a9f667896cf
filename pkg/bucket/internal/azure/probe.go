package azure

import (
	"context"
	"io"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
)

// PutInParts implements store.Prober.
func (b *bucket) PutInParts(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	o := b.client.NewBlockBlobClient(b.prefix + name)
	err := putBlocks(ctx, o, body, size, onlyNew())
	if bloberror.HasCode(err, exists()...) {
		err = compare(ctx, o, body, size)
	}
	return b.explain(ctx, name, err)
}

// GetFrom implements store.Prober.
func (b *bucket) GetFrom(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	answer, err := b.client.NewBlobClient(b.prefix+name).DownloadStream(ctx, &blob.DownloadStreamOptions{Range: blob.HTTPRange{Offset: offset}})
	if err != nil {
		return nil, b.explain(ctx, name, err)
	}
	return answer.NewRetryReader(ctx, &blob.RetryReaderOptions{MaxRetries: maxRetries}), nil
}
