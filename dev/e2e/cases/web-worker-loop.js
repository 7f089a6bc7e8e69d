// expect: ^timeout
// program: yes
// limit-ms: 500
new Worker("data:text/javascript,for(;;);");return new Promise(r=>setTimeout(r,50,"ESCAPED"))
