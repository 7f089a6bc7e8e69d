// From a fresh realm to one that takes work.

// Says that it takes work: a field for each global that is left (-) and each answer to a probe (+).
function open(answers, guardsImports) {
  const left = harden().map((name) => '\t-' + name).join('');
  if (guardsImports) guardImports();
  addListener(port, 'message', receive);
  startPort(port);
  post(port, 'ready' + left + Object.entries(answers).map(probeField).join(''));
}

addEventListener('message', function init(event) {
  stopPropagation(event);
  removeListener(G, 'message', init);
  [port] = eventPorts(event);
  const { isProbe, server, hasPolicy, guardsImports } = eventData(event);
  if (isProbe) probe(server, hasPolicy).then((answers) => open(answers, needsImportGuard(answers)));
  else open({}, guardsImports);
});
