<VOTABLE xmlns="http://www.ivoa.net/xml/VOTable/v1.3" version="1.3">
  <RESOURCE ID="Stack_Frames" name="Stack_Frames" type="meta" utype="voprov:ActivityDescription">
    <DESCRIPTION>Joins "frames".
An invented job in the format of OPUS.</DESCRIPTION>
    <PARAM name="doculink" value="" datatype="char" arraysize="*"/>
    <PARAM name="type" value="stacking" datatype="char" arraysize="*"/>
    <PARAM name="version" value="2.1" datatype="char" arraysize="*"/>
    <PARAM name="contact_name" value="Ada" datatype="char" arraysize="*"/>
    <PARAM name="contact_email" value="ada@obs.example" datatype="char" arraysize="*"/>
    <PARAM name="executionDuration" value="600" datatype="int"/>
    <PARAM name="quote" value="30" datatype="int"/>
    <PARAM name="script" value="cat $frames &gt; $stack&#13;&#10;echo &quot;$note&quot; $sigma $method $fast &gt; $result&#13;&#10;" datatype="char" arraysize="*"/>
    <GROUP name="InputParams">
      <PARAM name="sigma" datatype="double" value="2.5" unit="mag" ucd="stat.stdev">
        <DESCRIPTION>Limit</DESCRIPTION>
        <VALUES><MIN value="1"/><MAX value="9"/></VALUES>
      </PARAM>
      <PARAM name="method" datatype="char" arraysize="*" value="mean">
        <VALUES><OPTION value="mean"/><OPTION value=" median"/></VALUES>
      </PARAM>
      <PARAM name="fast" datatype="boolean" value="True"/>
      <PARAM name="bins" datatype="short" value="INDEF" type="no_query"/>
      <PARAM ID="stack" name="stack" datatype="char" arraysize="*" value="stack.txt"/>
      <PARAM ID="flat" name="flat" datatype="char" arraysize="*" value="" type="no_query"/>
      <PARAM name="note" value="" datatype="char" arraysize="*"/>
      <PARAM name="phase" value="0" datatype="char" arraysize="*"/>
      <PARAM name="PATH" value="/bin" datatype="char" arraysize="*"/>
    </GROUP>
    <GROUP name="Used">
      <GROUP name="frames" utype="voprov:UsedDescription">
        <PARAM name="multiplicity" value="*" datatype="char" arraysize="*"/>
        <PARAM name="default" value="" datatype="char" arraysize="*"/>
        <PARAM name="content_type" value="image/fits, text/plain" datatype="char" arraysize="*"/>
        <PARAM name="url" value="file://$ID" datatype="char" arraysize="*"/>
      </GROUP>
      <GROUP name="flat" utype="voprov:UsedDescription" ref="flat">
        <PARAM name="url" value="https://archive.example/get?id=$ID" datatype="char" arraysize="*"/>
      </GROUP>
    </GROUP>
    <GROUP name="Generated">
      <GROUP name="stack" utype="voprov:WasGeneratedBy" ref="stack">
        <PARAM name="content_type" value="text/plain" datatype="char" arraysize="*"/>
      </GROUP>
      <GROUP name="result" utype="voprov:WasGeneratedBy">
        <PARAM name="default" value="note.txt" datatype="char" arraysize="*"/>
        <PARAM name="role" value="summary" datatype="char" arraysize="*"/>
      </GROUP>
    </GROUP>
  </RESOURCE>
</VOTABLE>
