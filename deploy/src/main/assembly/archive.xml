<assembly xmlns="http://maven.apache.org/ASSEMBLY/2.2.0">
    <id>archive</id>
    <formats>
        <format>tar.gz</format>
    </formats>
    <includeBaseDirectory>true</includeBaseDirectory>
    <componentDescriptors>
        <componentDescriptor>src/main/assembly/contents.xml</componentDescriptor>
    </componentDescriptors>
</assembly>
