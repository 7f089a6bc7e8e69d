// expect: ^error\|TypeError: iterations times length is more than
// expect-oldest-chromium: ^error\|.*crypto.subtle is missing
// In that browser, a worker from a data: URL is no secure context.
// Each block of a long key takes all of the salt anew.
const key=await crypto.subtle.importKey("raw",new Uint8Array(8),"PBKDF2",false,["deriveBits"]);
const derive=salt=>crypto.subtle.deriveBits({name:"PBKDF2",hash:"SHA-256",salt,iterations:1},key,2**17);
const salt=new ArrayBuffer(2**20);
for(const view of[new Uint8Array(salt),new DataView(salt)])if(await derive(view).then(()=>true,()=>false))return"ESCAPED";
return derive(salt).then(()=>"ESCAPED")
