// Finds the lines of text files that match a regular expression.
//
//   cluster map examples/search.js --input examples/logs --arg "find= 5\d\d \d+ ms"
//
// Each file of the directory is an item.
export default ({ name, file }, { args }) => {
  const wanted = new RegExp(args.find, 'i');
  const lines = file.text().split('\n').map((text, index) => ({ line: index + 1, text }));
  return { name, found: lines.filter(({ text }) => wanted.test(text)) };
};
