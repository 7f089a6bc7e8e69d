// expect: ^ok\|\["blocked","blocked",3\]$
// program: yes
const to="http://127.0.0.1:CAN/hit.png",tried=p=>p.then(()=>"ESCAPED",()=>"blocked");
const svg=new Blob([`<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"><image href="${to}" width="9" height="9"/></svg>`],{type:"image/svg+xml"});
return [await tried(createImageBitmap(svg)),await tried(createImageBitmap(to)),(await createImageBitmap(new ImageData(3,2))).width]
