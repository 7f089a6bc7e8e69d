// Converts each audio or video file in a directory to MP3, with FFmpeg.
//
//   npm install
//   cluster map convert.js --input recordings --output mp3 --output-name '{stem}.mp3'
import { FFmpeg } from '@ffmpeg/ffmpeg';

const ffmpeg = new FFmpeg();
let log = [];
ffmpeg.on('log', ({ message }) => log.push(message));
// The address is that of the library's documentation. `cluster` sends the installed package's file instead.
await ffmpeg.load({ coreURL: 'https://cdn.jsdelivr.net/npm/@ffmpeg/core@0.12.10/dist/esm/ffmpeg-core.js' });

export default async ({ file }) => {
  log = [];
  await ffmpeg.writeFile('input', file.bytes());
  const status = await ffmpeg.exec(['-loglevel', 'error', '-i', 'input', '-vn', '-y', 'output.mp3']);
  if (status !== 0) throw new Error(`ffmpeg exited with ${status}: ${log.filter((line) => line !== 'Aborted()').join('; ')}`);
  return ffmpeg.readFile('output.mp3');
};
