// expect: BLOCKED|^error
return new FontFace("a","url(http://127.0.0.1:CAN/hit-font)").load().then(()=>"ESCAPED",()=>"BLOCKED")
