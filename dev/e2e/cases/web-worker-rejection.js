// expect: ^error\|The worker blob:\S+ has an unhandled rejection: RangeError: lost
// expect-old-webkit: ^error\|The worker blob:\S+ cannot start
// That engine lets no executor read a blob.
// program: yes
new Worker(URL.createObjectURL(new Blob(["(async()=>{await 0;throw new RangeError('lost')})()"])));return new Promise(()=>{})
