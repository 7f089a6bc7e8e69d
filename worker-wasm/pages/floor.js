// What the page can say without its program, in a language that every browser understands: that the
// browser is too old for it, that it did not arrive, or that it broke.
(function () {
  // What compilers take for granted: memory.fill, sign extension, saturating conversions.
  var program = [
    0, 97, 115, 109, 1, 0, 0, 0, 1, 4, 1, 96, 0, 0, 3, 2, 1, 0, 5, 3, 1, 0, 1, 10, 22, 1, 20, 0, 65, 0,
    65, 0, 65, 0, 252, 11, 0, 67, 0, 0, 0, 0, 252, 0, 192, 26, 11
  ];
  var again = document.getElementById('again');
  var lacks = '';
  var isOff = typeof WebAssembly === 'undefined' && 'WeakRef' in window;

  // Tried, not asked: a browser that does not know the policy's word for it compiles nothing here.
  function canCompile() {
    try {
      return Boolean(new WebAssembly.Module(new Uint8Array(program)));
    } catch (error) {
      return false;
    }
  }

  function tell(headline, explanation) {
    document.body.setAttribute('data-state', 'blocked');
    document.getElementById('headline').textContent = headline;
    document.getElementById('explanation').textContent = explanation;
  }

  // Tells the operator why this browser cannot join. The page's program passes the device's credential.
  window.reportRefusal = function (reason, detail, credential) {
    try {
      var inLink = /[?&#]invite=([\w.-]*[A-Za-z0-9])/.exec(location.href);
      var token = credential || (inLink ? inLink[1] : localStorage.getItem('cluster_session_token'));
      if (!token) return;
      var request = new XMLHttpRequest();
      request.open('POST', 'api/refusals');
      request.setRequestHeader('Content-Type', 'application/json');
      request.setRequestHeader('X-Worker-Token', token);
      request.send(JSON.stringify({ reason: reason, detail: detail.slice(0, 200) }));
    } catch (error) {
      // Storage is blocked, so the device has no credential.
    }
  };

  function broke(event) {
    var isOurs = (event.error || event.reason) instanceof WebAssembly.RuntimeError;
    if (isOurs || document.body.getAttribute('data-state') === 'preparing') {
      tell('Something broke', 'The page did not load completely, or has stopped. Reload it.');
      again.textContent = 'Reload';
      again.hidden = false;
      if (window.autoStart) autoStart.reload();
    }
  }

  again.onclick = function () {
    location.reload();
  };
  if (!('noModule' in document.createElement('script'))) {
    lacks = 'scripts in modules';
  } else if (!canCompile()) {
    lacks = 'a WebAssembly that is recent enough';
  }
  if (isOff) {
    tell('WebAssembly is switched off', 'This browser is recent enough, but a setting keeps it from computing: ' +
      'Lockdown Mode, or a strict security mode. Allow WebAssembly for this site, or use another browser.');
    reportRefusal('webassembly-off', '');
  } else if (lacks) {
    tell('This browser is too old', 'It lacks ' + lacks +
      '. Chrome or Edge from version {{oldest:chrome}}, Firefox from {{oldest:firefox}}, or Safari from {{oldest:safari}} will work.');
    reportRefusal('too-old', 'It lacks ' + lacks);
  } else {
    addEventListener('error', broke, true);
    addEventListener('unhandledrejection', broke);
  }
})();
