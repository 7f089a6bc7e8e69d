// Scales pictures down to a width, and compresses them with MozJPEG.
//
//   npm install
//   cluster map resize.js --arg width=120 --input ../pictures --output small --output-name '{stem}.jpg'
//
// The browser decodes the input, so it can be JPEG, PNG, WebP or GIF.
import { encode } from '@jsquash/jpeg';

export default async ({ file }, { args }) => {
  const picture = await createImageBitmap(new Blob([file.bytes()]));
  const width = Math.min(picture.width, args?.width ?? 800);
  const height = Math.max(1, Math.round((picture.height * width) / picture.width));
  const context = new OffscreenCanvas(width, height).getContext('2d');
  context.imageSmoothingQuality = 'high';
  context.drawImage(picture, 0, 0, width, height);
  picture.close();
  return encode(context.getImageData(0, 0, width, height), { quality: 80 });
};
