// expect: ^error\|The worker http://127\.0\.0\.1:\d+/hit\.js cannot start: TypeError: Cannot load
// program: yes
new Worker("http://127.0.0.1:CAN/hit.js");return new Promise(()=>{})
