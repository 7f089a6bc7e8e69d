// expect: ^error\|The worker blob:\S+ has an unhandled rejection: RangeError: lost
// program: yes
new Worker(URL.createObjectURL(new Blob(["(async()=>{await 0;throw new RangeError('lost')})()"])));return new Promise(()=>{})
