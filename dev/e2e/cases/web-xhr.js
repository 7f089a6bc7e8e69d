// expect: ^ok\|\[404,404,404,404,404,false\]$
// program: yes
const to="http://127.0.0.1:CAN/hit",form=new FormData();form.append("a",new Blob(["x"]));
const ask=(method,url,isAsync,body)=>new Promise(r=>{const x=new XMLHttpRequest();x.onloadend=()=>r(x.status);x.open(method,url,isAsync,"user","word");x.withCredentials=true;x.setRequestHeader("Range","bytes=0-1");x.send(body)});
let isNative=false;for(let o=XMLHttpRequest.prototype;o!==EventTarget.prototype;o=Object.getPrototypeOf(o))isNative||=/native code/.test(o.constructor);
return [await ask("GET",to,false),await ask("HEAD",to,true),await ask("POST",to,true,form),await ask("PUT","//127.0.0.1:CAN/hit",false,"x"),(await fetch(to,{method:"HEAD",headers:{range:"bytes=0-"}})).status,isNative]
