// Scales each picture of a directory to a width of 120 pixels.
//
//   cluster map examples/thumbnails.js --input examples/pictures --output thumbnails
//
// Each file of the directory is an item: a JPEG, PNG or WebP picture. The result is a file of the same name and type.

export default async ({ name, file }, { args }) => {
  const picture = await createImageBitmap(new Blob([file.bytes()]));
  const width = args?.width ?? 120;
  const small = new OffscreenCanvas(width, Math.max(1, Math.round((width * picture.height) / picture.width)));
  const context = small.getContext('2d');
  context.imageSmoothingQuality = 'high';
  context.drawImage(picture, 0, 0, small.width, small.height);
  picture.close();
  const extension = name.split('.').pop().toLowerCase();
  return small.convertToBlob({ type: `image/${extension === 'jpg' ? 'jpeg' : extension}` });
};
